//! The rows of transactions and groups, whose loads are `peers/bench`. Those warm up and count by themselves.

use std::process::Command;

use anyhow::Result;

use super::java::KAFKA;
use super::ledger::Figures;
use super::rows::ALL_BATCH_64K;
use super::session::{Session, finish, start};

/// What each broker is started with for these rows: the session that the classic members ask for, and that
/// `peers/bench/Members.java` reckons with.
pub(super) const SETTINGS: &[&str] = &[
    "group.consumer.min.session.timeout.ms=10000",
    "group.consumer.session.timeout.ms=10000",
];

/// More than share consumers work off in their time, on two cores.
const SHARED_RECORDS: &str = "6000000";

/// A load of `peers/bench/Load.java`.
#[derive(Clone, Copy)]
pub(super) struct Coordinated {
    pub(super) work: &'static str,
    pub(super) partitions: u32,
    /// What follows on its command line.
    pub(super) numbers: &'static [&'static str],
}

impl Coordinated {
    pub(super) fn measure(&self, session: &Session<'_>, topic: &str) -> Result<Figures> {
        let mut command = Command::new(KAFKA);
        command
            .env("JDK_JAVA_OPTIONS", "-XX:+UseSerialGC -Xms512m")
            .args([
                "own",
                "bench",
                "Load",
                self.work,
                session.running.bootstrap(),
                topic,
            ])
            .args([self.partitions, session.running.pid()?].map(|number| number.to_string()))
            .args(self.numbers);
        Ok(serde_json::from_value(finish(start(&mut command)?)?)?)
    }
}

/// Four share consumers on what was produced before.
pub(super) fn share(session: &Session<'_>) -> Result<Figures> {
    let load = Coordinated {
        work: "share",
        partitions: 4,
        numbers: &["4", SHARED_RECORDS, "12"],
    };
    session.on_topic(load.partitions, &[], |topic| {
        let words = format!("produce --records {SHARED_RECORDS}");
        session.load(&words, topic, load.partitions, ALL_BATCH_64K)?;
        load.measure(session, topic)
    })
}
