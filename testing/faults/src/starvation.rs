//! Three nodes with default settings compete with busy threads for the CPU. No broker may be fenced.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use clap::Args;
use harness::cluster::Cluster;
use harness::load::{Load, Producers, wait_for_writes};
use harness::node::fresh_dir;
use harness::time::wait_until;

const SETTINGS: [&str; 2] = ["default.replication.factor=3", "min.insync.replicas=2"];
const DIED: &str = "broker_died";
const CONTROL_TIMEOUT: Duration = Duration::from_secs(30);

/// How long and how hard.
#[derive(Args)]
pub struct Options {
    /// How long the nodes are starved.
    #[arg(long, default_value_t = 60)]
    minutes: u64,
    /// Busy threads for each core.
    #[arg(long, default_value_t = 16)]
    threads: usize,
}

/// Runs the campaign; `true` if no broker was fenced and no record was lost, duplicated or reordered.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    std::fs::create_dir_all(work)?;
    let home = fresh_dir(&work.canonicalize()?.join("starvation"))?;
    let json = ["env", "GRACCHUS_LOG_FORMAT=json"];
    let mut cluster = Cluster::start_with(binary, &home, 1, [binary; 3], &json, &SETTINGS)?;
    let mut load = Load::start(&cluster.bootstrap(), &home, Producers::Idempotent)?;
    if let Some(stuck) = wait_for_writes(&mut load)? {
        bail!("a new cluster does not serve: {stuck}");
    }
    load.calm()?;
    let busy = options.threads * thread::available_parallelism()?.get();
    starve(busy, Duration::from_secs(options.minutes * 60), &mut load)?;
    load.finish()?;
    let broken = load.told.judge(&load.held()?);
    broken.iter().take(3).for_each(|broken| println!("{broken}"));
    let [died, expired, elections] =
        [DIED, "broker_session_expired", "controller_activated"].map(|it| count(&cluster, it));
    let (died, expired, elections) = (died?, expired?, elections?);
    // The control: counts of zero mean something only if a real death is counted.
    cluster.kill(1)?;
    let is_counted = || Ok(count(&cluster, DIED)? > died);
    ensure!(
        wait_until(CONTROL_TIMEOUT, Duration::from_millis(100), is_counted)?,
        "a killed broker was not fenced as dead"
    );
    println!(
        "{} minutes beside {busy} busy threads: {died} brokers fenced as dead, {expired} sessions expired, {elections} \
         controller elections including the first, {} acknowledged, {} broken promises",
        options.minutes,
        load.told.acknowledged(),
        broken.len()
    );
    Ok(died + expired == 0 && broken.is_empty())
}

/// How often the nodes have logged an event.
fn count(cluster: &Cluster, event: &str) -> Result<usize> {
    let field = format!(r#""event":"{event}""#);
    let logs = cluster.iter().map(|node| std::fs::read_to_string(node.log()));
    logs.map(|log| Ok(log?.matches(&field).count())).sum()
}

fn starve(threads: usize, duration: Duration, load: &mut Load) -> Result<()> {
    let (is_over, end) = (AtomicBool::new(false), Instant::now() + duration);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            });
        }
        let mut heard = Ok(());
        while heard.is_ok() && Instant::now() < end {
            thread::sleep(Duration::from_secs(1));
            heard = load.hear();
        }
        is_over.store(true, Ordering::Relaxed);
        heard
    })
}
