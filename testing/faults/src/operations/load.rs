//! Client libraries that write and read all the while, and what they have noticed.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::history::{Anomaly, Broken};
use harness::time::{now_ms, retry};

use super::cluster::{Cluster, TIMEOUT};
use crate::rolling::{Client, make_topic};

/// What franz-go tells its application when its coordinator is dead, and not replaced yet. It joins again by itself.
const DEAD_COORDINATOR: [&str; 2] = [
    "unable to join group session: unable to dial",
    "unable to join group session: broker closed the connection",
];

/// librdkafka waits up to ten seconds before it connects again to a broker that was down (`reconnect.backoff.max.ms`).
const READS_RESUME_MAX: Duration = Duration::from_secs(15);

/// The clients, each with how many of its broken promises were handed on.
pub(super) struct Load(Vec<(Client, usize)>);

/// Whether a library only says that a node is dead, which no cluster can spare it where one is killed.
pub(super) fn tells_of_a_kill(broken: &Broken) -> bool {
    broken.anomaly == Anomaly::Error && DEAD_COORDINATOR.iter().any(|it| broken.what.contains(it))
}

/// librdkafka counts a restarted broker as down until it next connects to one. So it can report all brokers down after
/// they stopped in turn, on Apache Kafka too.
pub(super) fn is_all_brokers_down(broken: &Broken) -> bool {
    broken.anomaly == Anomaly::Error && broken.what.contains("KafkaError{code=_ALL_BROKERS_DOWN")
}

/// kafka-python's `poll` raises if a coordinator lookup and the next Metadata request both reach a stopped broker, on
/// Apache Kafka too.
pub(super) fn is_lost_lookup(broken: &Broken) -> bool {
    broken.anomaly == Anomaly::Error && broken.what.contains("CoordinatorLookupError(")
}

/// The 99th percentile of the time from sending to acknowledgement, in milliseconds.
pub(super) struct Latency {
    /// Of the records of all libraries.
    pub(super) p99_ms: f64,
    pub(super) records: usize,
    /// That of each library, for people.
    pub(super) each: String,
}

impl Load {
    /// Starts libraries on a topic each, and waits until they write and read.
    pub(super) fn start(cluster: &Cluster, names: &[&'static str], pace_ms: u64) -> Result<Load> {
        let (bootstrap, mut clients) = (cluster.bootstrap(), Vec::new());
        for name in names.iter().copied() {
            make_topic(&cluster.nodes.binary, &bootstrap, name)?;
            let client = Client::start_paced(
                name,
                &cluster.nodes.binary,
                &bootstrap,
                &cluster.nodes.home,
                pace_ms,
            )?;
            clients.push((client, 0));
        }
        clients
            .iter_mut()
            .try_for_each(|(client, _)| client.wait_for_records())?;
        Ok(Load(clients))
    }

    /// Waits until every partition of every library has taken a record from now on.
    pub(super) fn wait_for_writes(&mut self) -> Result<()> {
        let since = now_ms();
        for (client, _) in &mut self.0 {
            retry(TIMEOUT, Duration::from_millis(50), || {
                client.hear()?;
                let silent = client.told.silent_since(since);
                ensure!(
                    silent.is_empty(),
                    "partitions {silent:?} of {} take no record",
                    client.name
                );
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Waits until every group reads all its partitions again.
    pub(super) fn wait_for_reads(&mut self) -> Result<()> {
        let since = now_ms();
        self.0.iter_mut().try_for_each(|(client, _)| {
            retry(READS_RESUME_MAX, Duration::from_millis(50), || {
                client.hear()?;
                let unread = client.told.unread_since(since);
                ensure!(
                    unread.is_empty(),
                    "{} does not read partitions {unread:?}",
                    client.name
                );
                Ok(())
            })
        })
    }

    /// Of the records that were heard to be acknowledged from that time on.
    pub(super) fn latency_since(&self, ms: u64) -> Latency {
        let (mut all, mut each) = (Vec::new(), Vec::new());
        for (client, _) in &self.0 {
            let mut took = client.told.took_us_since(ms);
            each.push(format!("{} {:.1}", client.name, p99_ms(&mut took)));
            all.extend(took);
        }
        Latency {
            p99_ms: p99_ms(&mut all),
            records: all.len(),
            each: each.join(", "),
        }
    }

    /// What has gone wrong in the eyes of the applications since the last time.
    pub(super) fn errors(&mut self) -> Vec<Broken> {
        let mut errors = Vec::new();
        for (client, handed_on) in &mut self.0 {
            let all = client.told.broken();
            errors.extend(all.iter().skip(*handed_on).map(|it| named(client.name, it)));
            *handed_on = all.len();
        }
        errors
    }

    /// Has the clients end, and holds all that they were told against what the cluster has. Errors that were handed on are
    /// left out.
    pub(super) fn judge(&mut self, bootstrap: &str) -> Result<Vec<Broken>> {
        // Each mostly waits.
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for (client, handed_on) in &mut self.0 {
                threads.push(scope.spawn(move || -> Result<Vec<Broken>> {
                    let all = client.judge(bootstrap)?;
                    Ok(all
                        .iter()
                        .skip(*handed_on)
                        .map(|it| named(client.name, it))
                        .collect())
                }));
            }
            let mut broken = Vec::new();
            for thread in threads {
                broken.extend(thread.join().ok().context("a judge panicked")??);
            }
            Ok(broken)
        })
    }

    pub(super) fn acknowledged(&self) -> usize {
        self.0.iter().map(|(client, _)| client.told.acknowledged()).sum()
    }
}

fn named(name: &str, broken: &Broken) -> Broken {
    Broken {
        anomaly: broken.anomaly,
        what: format!("{name}: {}", broken.what),
    }
}

fn p99_ms(took_us: &mut [u64]) -> f64 {
    took_us.sort_unstable();
    let place = (took_us.len() * 99).div_ceil(100).saturating_sub(1);
    took_us.get(place).map_or(0.0, |us| *us as f64 / 1e3)
}

#[cfg(test)]
mod tests {
    use super::p99_ms;

    #[test]
    fn one_slow_record_in_a_hundred_does_not_show_and_two_do() {
        let mut took = vec![2_000; 100];
        took[0] = 90_000;
        assert_eq!(p99_ms(&mut took), 2.0);
        took[0] = 80_000;
        assert_eq!(p99_ms(&mut took), 80.0);
    }
}
