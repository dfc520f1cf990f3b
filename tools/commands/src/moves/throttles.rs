//! The throttles that are set on brokers. Under one that was forgotten a move crawls, and never stands still to be explained.

use std::collections::BTreeMap;

use client::Client;
use gracchus_terminal::output;

/// Brokers that are named in one line.
const NAMED: usize = 5;

/// A line for each value that one of these keys is set to on these brokers.
pub(crate) async fn hints(client: &Client, brokers: &[i32], keys: &[&str], slowed: &str) -> Vec<String> {
    let mut set_on = BTreeMap::<String, Vec<String>>::new();
    // It is only a hint: a broker that does not answer holds up nothing.
    for it in views::moves::throttles(client, brokers, keys)
        .await
        .into_iter()
        .flatten()
        .flatten()
    {
        set_on
            .entry(format!("{}={}", it.name, it.value))
            .or_default()
            .push(it.broker.to_string());
    }
    let mut lines = Vec::new();
    for (setting, brokers) in set_on {
        lines.push(format!(
            "a throttle may slow {slowed}: {setting} on broker {}; remove it with `gracchus config unset`",
            output::some_of(&brokers, brokers.len(), NAMED)
        ));
    }
    lines
}
