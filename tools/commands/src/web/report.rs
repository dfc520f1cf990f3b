//! The reports that a broker sends about itself: its last hour, disks, clients and services.

use std::sync::Arc;

use broker::metrics::{Hour, Sample};
use broker::{DirFacts, Disks, Inside, Repairs};
use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};
use storage::Shutdown;
use tokio::time::{MissedTickBehavior, interval};
use views::{BrokerClient, Chart, Fact, Facts, NodeReport, Series, Services, Unit, reports};

use super::events;
use crate::clock::now_ms;

type Line = (&'static str, fn(&Sample) -> Option<f64>);

const CHARTS: [(&str, Unit, &[Line]); 9] = [
    (
        "Throughput",
        Unit::BytesPerSecond,
        &[("in", |it| it.bytes_in), ("out", |it| it.bytes_out)],
    ),
    ("Records", Unit::PerSecond, &[("produced", |it| it.records_in)]),
    ("Requests", Unit::PerSecond, &[("completed", |it| it.requests)]),
    (
        "Request latency, p99",
        Unit::Milliseconds,
        &[
            ("produce", |it| it.produce_p99_ms),
            ("fetch, including wait", |it| it.fetch_p99_ms),
        ],
    ),
    (
        "Replication",
        Unit::BytesPerSecond,
        &[("in", |it| it.replicated_in), ("out", |it| it.replicated_out)],
    ),
    (
        "Under-replicated partitions",
        Unit::Count,
        &[("as leader", |it| Some(it.under_replicated.into()))],
    ),
    ("CPU", Unit::Percent, &[("of one core", |it| it.cpu_percent)]),
    ("Memory", Unit::Bytes, &[("resident", |it| it.memory_bytes)]),
    (
        "Disk sync time",
        Unit::Milliseconds,
        &[("median, slowest disk", |it| it.sync_ms)],
    ),
];

pub(super) struct Watch {
    inside: Inside,
    started_ms: i64,
    hour: Mutex<Hour>,
    services: Services,
}

impl Watch {
    pub(super) fn new(inside: Inside, services: Services) -> Watch {
        Watch {
            services,
            inside,
            started_ms: now_ms(),
            hour: Mutex::default(),
        }
    }

    pub(super) async fn keep_looking(self: Arc<Self>) {
        let mut looks = interval(Hour::LOOK_EVERY);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            looks.tick().await;
            self.inside.look(&mut self.hour.lock());
        }
    }

    /// The report of this name for a client.
    pub(super) fn json(&self, name: &str, is_visible: &dyn Fn(&str) -> bool) -> Option<Vec<u8>> {
        match name {
            reports::NODE => {
                let events = self
                    .inside
                    .events()
                    .into_iter()
                    .rev()
                    .map(|it| events::view(it, is_visible))
                    .collect();
                serde_json::to_vec(&NodeReport {
                    events,
                    ..self.report()
                })
                .ok()
            }
            reports::CLIENTS => serde_json::to_vec(&self.clients(is_visible)).ok(),
            reports::SERVICES => serde_json::to_vec(&self.services).ok(),
            _ => None,
        }
    }

    fn clients(&self, is_visible: &dyn Fn(&str) -> bool) -> Vec<BrokerClient> {
        let named = |(id, at_ms)| {
            Some((
                self.inside
                    .topic_name(id)
                    .filter(|it| is_visible(it))?
                    .to_string(),
                at_ms,
            ))
        };
        let clients = self
            .inside
            .clients()
            .into_iter()
            .map(|(identity, activity)| BrokerClient {
                client_id: identity.client_id,
                principal: identity.principal,
                host: identity.host.to_string(),
                software: identity.software,
                connections: activity.connections,
                truncated: activity.is_truncated,
                produced_bytes: activity.produced_bytes,
                produced_ms: activity.produced_ms.into_iter().filter_map(named).collect(),
            });
        clients.collect()
    }

    /// Without events, which name topics.
    pub(super) fn report(&self) -> NodeReport {
        let open_files = platform::current().open_descriptors().ok().map(|it| it as u64);
        let (disks, hour) = (self.inside.disks(), self.hour.lock());
        let series = |(name, read): &Line| Series {
            name: (*name).to_owned(),
            values: hour.samples().map(read).collect(),
        };
        let charts = CHARTS.iter().map(|&(title, unit, lines)| Chart {
            title: title.to_owned(),
            unit,
            series: lines.iter().map(series).collect(),
        });
        let facts = disks
            .dirs
            .iter()
            .map(of_dir)
            .chain(disks.repairs.iter().map(of_start));
        NodeReport {
            node: self.inside.config().node_id.0,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started_ms: self.started_ms,
            now_ms: now_ms(),
            open_files,
            open_files_max: getrlimit(Resource::Nofile).current,
            events: Vec::new(),
            times_ms: hour.samples().map(|it| it.at_ms).collect(),
            charts: charts.collect(),
            facts: facts.chain([of_scrubbing(&disks)]).collect(),
        }
    }
}

fn figure(name: &str, value: f64, unit: Unit) -> Fact {
    Fact {
        name: name.to_owned(),
        value: Some(value),
        unit,
        ..Fact::default()
    }
}

fn words(name: &str, text: &str) -> Fact {
    Fact {
        name: name.to_owned(),
        text: Some(text.to_owned()),
        ..Fact::default()
    }
}

fn trouble(fact: Fact) -> Fact {
    Fact {
        is_trouble: fact.value != Some(0.0),
        ..fact
    }
}

fn of_dir(dir: &DirFacts) -> Facts {
    let state = match &dir.trouble {
        Some(why) => trouble(words("State", why)),
        None if dir.is_full => trouble(words("State", "full: produce requests are rejected")),
        None => words("State", "online"),
    };
    let checkpoint = dir
        .checkpointed
        .map(|ago| now_ms() as f64 - ago.as_millis() as f64);
    let facts = [
        Some(state),
        (dir.returns > 0).then(|| {
            trouble(figure(
                "Times brought back online",
                dir.returns as f64,
                Unit::Count,
            ))
        }),
        dir.sync_time
            .map(|it| figure("Sync time", it.as_secs_f64() * 1000.0, Unit::Milliseconds)),
        Some(words("Journal", dir.journal)),
        checkpoint.map(|at| figure("Last checkpoint", at, Unit::Time)),
    ];
    Facts {
        title: format!("Disk {}", dir.path.display()),
        facts: facts.into_iter().flatten().collect(),
    }
}

/// What is left to be seen to names partitions, and so is only counted.
fn of_start(found: &Repairs) -> Facts {
    let left = match found.shutdown {
        Shutdown::Clean => "clean",
        // A first start looks the same.
        Shutdown::Unclean if found.logs == 0 && found.replayed_bytes == 0 => "nothing to recover",
        Shutdown::Unclean => "unclean",
    };
    Facts {
        title: format!("Recovery of {}", found.dir.display()),
        facts: vec![
            words("Last shutdown", left),
            figure("Logs recovered", found.logs as f64, Unit::Count),
            figure(
                "Replayed from the journal",
                found.replayed_bytes as f64,
                Unit::Bytes,
            ),
            figure("Truncated", found.cut_bytes as f64, Unit::Bytes),
            trouble(figure(
                "Partitions with missing records",
                found.lacking.len() as f64,
                Unit::Count,
            )),
            trouble(figure("Recovery warnings", found.left.len() as f64, Unit::Count)),
        ],
    }
}

fn of_scrubbing(disks: &Disks) -> Facts {
    Facts {
        title: "Scrubbing".to_owned(),
        facts: vec![
            figure("Checked", disks.checked_bytes as f64, Unit::Bytes),
            figure("Passes", disks.passes as f64, Unit::Count),
            figure("Segments repaired", disks.repaired as f64, Unit::Count),
            trouble(figure("Corrupt segments", disks.damaged as f64, Unit::Count)),
        ],
    }
}
