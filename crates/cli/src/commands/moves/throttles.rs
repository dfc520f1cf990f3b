//! The throttles that are set on brokers. Under one that was forgotten a move crawls, and never stands still to be explained.

use std::collections::BTreeMap;

use client::{Client, ConfigDetail, ConfigResource};
use tokio::time::timeout;

use crate::args::PATIENCE;
use crate::output;

/// The settings of a broker that limit its moves from and to others.
pub(crate) const BETWEEN_BROKERS: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "reassignment.max.bytes.per.second",
];

/// Those that limit the moves among its log directories.
pub(super) const BETWEEN_DIRS: [&str; 1] = ["replica.alter.log.dirs.io.max.bytes.per.second"];

/// Brokers that are named in one line.
const NAMED: usize = 5;

/// A line for each value that one of these keys is set to on these brokers.
pub(crate) async fn hints(client: &Client, brokers: &[i32], keys: &[&str], slowed: &str) -> Vec<String> {
    let mut set_on = BTreeMap::<String, Vec<String>>::new();
    for id in brokers {
        let resources = [ConfigResource::Broker(*id)];
        let asked = client.describe_configs(&resources, ConfigDetail::Values);
        // It is only a hint: a broker that does not answer holds up nothing.
        let Ok(Ok(mut outcomes)) = timeout(PATIENCE, asked).await else {
            continue;
        };
        let Some((_, Ok(entries))) = outcomes.pop() else {
            continue;
        };
        for entry in entries {
            if keys.contains(&entry.name.as_str()) && !entry.is_default() {
                let setting = format!("{}={}", entry.name, entry.value.as_deref().unwrap_or_default());
                set_on.entry(setting).or_default().push(id.to_string());
            }
        }
    }
    let mut lines = Vec::new();
    for (setting, brokers) in set_on {
        lines.push(format!(
            "a throttle may slow {slowed}: {setting} on broker {}; `gracchus config unset` removes it",
            output::some_of(&brokers, brokers.len(), NAMED)
        ));
    }
    lines
}
