//! What TLS costs. The load is `peers/bench/tls`: the librdkafka of `bench/load` has none.

use anyhow::Result;
use harness::node::fresh_dir;
use harness::script::Script;
use harness::tls::certify;

use super::Bench;
use super::ledger::Figures;
use super::session::{Session, finish, number, put, start};
use super::subject::Subject;

const RECORDS: u64 = 100_000;
const SIZE: u64 = 8_000;

/// Produces and reads back, on a broker whose one listener for clients keeps its name and speaks TLS.
pub(super) fn produce_and_consume(bench: &Bench, subject: Subject) -> Result<Figures> {
    let secrets = fresh_dir(&bench.home.join("certificates"))?;
    let session = Session::new(bench, subject.start(bench, &[&certify(&secrets)?])?);
    let gigabytes = (RECORDS * SIZE) as f64 / 1e9;
    let mut figures = Figures::new();
    // The last pass counts. A Java virtual machine is slow at ciphers until it has compiled them.
    for pass in 0..if subject == Subject::Kafka { 3 } else { 2 } {
        let load = |work: &str| {
            let mut command = Script::command("bench/tls");
            command
                .arg(session.running.bootstrap())
                .arg(secrets.join("authority.crt"))
                .args([&format!("tls-{pass}"), work])
                .args([RECORDS, SIZE].map(|number| number.to_string()));
            number(&finish(start(&mut command)?)?, "/MB~1s")
        };
        load("create")?;
        for (work, prefix) in [("produce", ""), ("consume", "consume ")] {
            let (speed, used) = session.metered(|| load(work))?;
            put(&mut figures, &format!("{prefix}MB/s"), speed);
            for (whose, seconds) in [("broker", used.broker_cpu), ("client", used.client_cpu)] {
                let name = format!("{prefix}{whose} CPU s per GB");
                put(&mut figures, &name, seconds / gigabytes);
            }
        }
        load("delete")?;
    }
    session.end()?;
    Ok(figures)
}
