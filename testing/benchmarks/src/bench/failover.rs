//! How long writes pause when one of three nodes is killed.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use harness::cluster::IDS;

use super::Bench;
use super::ledger::Figures;
use super::results::median;
use super::session::{Session, finish, named, number, start};
use super::subject::Subject;

const PARTITIONS: u32 = 6;
/// Each partition gets a record about every 10 ms, for 4 s.
const LOAD: &str = "produce --records 2400 --rate 600 --tick-ms 10 --keys 1000";
const PRODUCER: &[&str] = &["enable.idempotence=true", "linger.ms=0"];
const KILL_AFTER: Duration = Duration::from_secs(2);

/// Kills and restarts nodes, starting with the active controller.
pub(super) fn kills(bench: &Bench, subject: Subject) -> Result<Figures> {
    // The others wait for a session timeout each time.
    let kills = if subject == Subject::GracchusDurable {
        10
    } else {
        1
    };
    let mut session = Session::new(bench, subject.start_three(bench)?);
    let mut pauses = Vec::new();
    for round in 0..kills {
        let (victim, pause) = kill(&mut session, round)?;
        pauses.push(pause);
        if pauses.len() < kills {
            let cluster = session.running.cluster()?;
            cluster.resume(victim)?;
            cluster.wait_until_healthy()?;
        }
    }
    session.end()?;
    let of_controller: Vec<f64> = pauses.iter().copied().step_by(IDS.len()).collect();
    let controller = median(&of_controller).context("no kill")?;
    let mut figures = named([
        ("kills", pauses.len() as f64),
        ("pause s, active controller", controller),
    ]);
    if kills > 1 {
        figures.extend(named([
            ("pause s", median(&pauses).context("no kill")?),
            ("longest pause s", pauses.iter().copied().fold(0.0, f64::max)),
        ]));
    }
    Ok(figures)
}

/// The killed node, and the pause in seconds. The topic is new, so that every node leads some of its partitions.
fn kill(session: &mut Session<'_>, round: usize) -> Result<(i32, f64)> {
    let topic = format!("failover-{round}");
    session.create(&topic, PARTITIONS, &[])?;
    let mut producer = session.command(LOAD, &topic, PARTITIONS, PRODUCER);
    let cluster = session.running.cluster()?;
    let (controller, _) = cluster.active_controller(&cluster.bootstrap())?;
    let mut from_controller = IDS.into_iter().cycle().skip_while(|id| *id != controller);
    let victim = from_controller.nth(round).context("the cycle is endless")?;
    let producing = start(&mut producer)?;
    // The client looks for new leaders once a second: the kills of each role are spread over its first 750 ms.
    let (turn, role) = (round / IDS.len(), round % IDS.len());
    thread::sleep(KILL_AFTER + Duration::from_millis((turn * 250 + role * 83) as u64));
    cluster.kill(victim)?;
    let longest_ms = number(&finish(producing)?, "/ack ms/max")?;
    Ok((victim, longest_ms / 1e3))
}
