//! Watching what the cluster does by itself: how far it is, and whenever it stands still, why.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use client::Client;
use gracchus_terminal::bar::{Bar, Unit, size};
use gracchus_terminal::output::Format;

use super::look::{Look, is_copied};

/// The pause between two looks.
const PAUSE: Duration = Duration::from_millis(700);
/// What has not come further for so long is explained, and again after as long.
const STANDSTILL: Duration = Duration::from_secs(15);
/// So many running moves are shown then.
const SHOWN: usize = 5;
/// Work with fewer bytes than this is counted in steps.
const LITTLE: u64 = 1 << 20;

/// What is left to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Left {
    pub(super) steps: usize,
    pub(super) bytes: u64,
}

/// See the module.
#[derive(Debug)]
pub(super) struct Watch {
    bar: Bar,
    counts_bytes: bool,
    /// What steps are called.
    steps: &'static str,
    /// The most that was left at any time.
    total: u64,
    /// The least that was left since the last standstill, and since when.
    least: (Left, Instant),
    /// What was in the way at the last look, and what of that has been said.
    seen: BTreeSet<String>,
    said: BTreeSet<String>,
}

impl Watch {
    pub(super) fn new(format: Format, what: &str, steps: &'static str, left: Left) -> Watch {
        let counts_bytes = left.bytes >= LITTLE;
        let unit = if counts_bytes {
            Unit::Bytes
        } else {
            Unit::Count(steps)
        };
        Watch {
            bar: Bar::new(format, what, unit),
            counts_bytes,
            steps,
            total: 0,
            least: (left, Instant::now()),
            seen: BTreeSet::new(),
            said: BTreeSet::new(),
        }
    }

    /// The next look. Brokers may be restarted meanwhile: the work goes on, and so does the watch.
    pub(super) async fn look(&self, client: &Client) -> anyhow::Result<Look> {
        loop {
            tokio::time::sleep(PAUSE).await;
            match Look::at(client).await {
                Ok(look) => return Ok(look),
                Err(error) if error.is_retriable() => self.bar.say(&format!("{error}; retrying")),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Shows how far it is. What is in the way is said once, when it has lasted for two looks.
    pub(super) fn show(&mut self, look: &Look, left: Left, in_the_way: Vec<String>) {
        let now = if self.counts_bytes {
            left.bytes
        } else {
            left.steps as u64
        };
        self.total = self.total.max(now);
        if self.counts_bytes {
            self.bar
                .note(&format!("{} remaining: {}", self.steps, left.steps));
        }
        self.bar.set(self.total - now, self.total);
        for line in in_the_way.iter().filter(|line| self.seen.contains(*line)) {
            if self.said.insert(line.clone()) {
                self.bar.say(line);
            }
        }
        self.seen = in_the_way.into_iter().collect();
        let (least, since) = self.least;
        if left.steps < least.steps || left.bytes < least.bytes {
            self.least = (left, Instant::now());
        } else if since.elapsed() >= STANDSTILL {
            self.least = (left, Instant::now());
            self.explain(look);
        }
    }

    fn explain(&self, look: &Look) {
        let (seconds, balancer) = (STANDSTILL.as_secs(), look.balancer());
        self.bar.say(&format!("no progress for {seconds} s; {balancer}"));
        let sizes = look.facts.sizes();
        let running = || look.facts.partitions.iter().filter(|it| is_copied(it));
        for partition in running().take(SHOWN) {
            let to: Vec<String> = partition.adding.iter().map(ToString::to_string).collect();
            let whole = size(sizes.get(&partition.name).copied().unwrap_or(0));
            let (name, to, copied) = (&partition.name, to.join(", "), size(look.copied(partition)));
            self.bar.say(&format!(
                "  {name}: reassigning to broker {to}, {copied} of {whole} replicated"
            ));
        }
        if running().next().is_some() {
            self.bar.say(
                "  if producers write faster than replication, raise reassignment.min.bytes.per.second; \
                 otherwise check the target broker's log",
            );
        }
    }
}
