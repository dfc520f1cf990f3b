//! The settings of this node as they are now: what it was told at its start, and what somebody has set since in the metadata
//! of the cluster, for it or for all brokers.
//!
//! Topics take their defaults from the layers of `config`; here is what threads, connections and directories go by.

use std::fmt;
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use metadata::image::{ConfigKind, Settings};
use metadata::{Delta, Image};
use model::config::{Reach, Update, broker_key, listener_setting, named_broker_key};
use parking_lot::Mutex;

use crate::config::{ConfigErrors, NodeConfig, Properties, sasl_setting, tls_setting};

/// What a part does when settings have changed.
pub trait Reconfigured: Send + Sync {
    /// Goes by these from now on. Must not wait.
    fn reconfigure(&self, now: &NodeConfig);
}

/// See the module.
pub struct Running {
    at_start: Arc<NodeConfig>,
    now: ArcSwap<NodeConfig>,
    parts: Mutex<Vec<Weak<dyn Reconfigured>>>,
}

impl Running {
    pub fn new(config: Arc<NodeConfig>) -> Running {
        Running {
            now: ArcSwap::new(config.clone()),
            at_start: config,
            parts: Mutex::default(),
        }
    }

    /// What holds now.
    pub fn config(&self) -> Arc<NodeConfig> {
        self.now.load_full()
    }

    /// `transaction.partition.verification.enable`, which requests ask for.
    pub fn verifies_transactions(&self) -> bool {
        self.now.load().transactions.verification
    }

    /// Has a part go by what holds, now and after each change, as long as it is there.
    pub fn attach<P: Reconfigured + 'static>(&self, part: &Arc<P>) {
        let mut parts = self.parts.lock();
        part.reconfigure(&self.now.load());
        let part: Weak<P> = Arc::downgrade(part);
        parts.push(part);
    }

    /// Acts on new metadata.
    pub fn apply(&self, image: &Image, delta: &Delta) {
        let id = self.at_start.node_id.0.to_string();
        let is_ours = |name: &str| name.is_empty() || name == id;
        let mut changed = delta.configs.iter();
        if changed.any(|it| it.kind == ConfigKind::BROKER && is_ours(&it.name)) {
            self.become_as(image);
        }
    }

    /// Takes what an image says as a whole.
    fn become_as(&self, image: &Image) {
        let (now, left_out) = self.as_far_as_possible(self.settings(image));
        // Set where another broker was asked, whose own settings they fit; or by another controller.
        for (name, mistakes) in left_out {
            tracing::error!(
                "ignoring dynamic configuration {name}, which is invalid on this node: {mistakes}"
            );
        }
        let now = Arc::new(now);
        let mut parts = self.parts.lock();
        self.now.store(now.clone());
        parts.retain(|part| part.strong_count() > 0);
        parts
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|part| part.reconfigure(&now));
    }

    /// This node with those of the settings that it can go by, and the others with the reason. They are tried one by one,
    /// since a mistake may bear the name of another key than the one that causes it.
    fn as_far_as_possible(&self, settings: Properties) -> (NodeConfig, Vec<(String, ConfigErrors)>) {
        if let Ok(now) = self.at_start.with_running(&settings) {
            return (now, Vec::new());
        }
        let (mut now, mut taken, mut left_out) =
            (NodeConfig::clone(&self.at_start), Properties::new(), Vec::new());
        // Those of single listeners may be many, and depend on nothing else.
        let mut alone = Properties::new();
        for (name, text) in settings {
            let mut tried = taken.clone();
            tried.insert(name.clone(), text.clone());
            match self.at_start.with_running(&tried) {
                Ok(_) if listener_setting(&name).is_some() || tls_setting(&name).is_some() => {
                    drop(alone.insert(name, text))
                }
                Ok(config) => (now, taken) = (config, tried),
                Err(mistakes) => left_out.push((name, mistakes)),
            }
        }
        taken.append(&mut alone);
        (self.at_start.with_running(&taken).unwrap_or(now), left_out)
    }

    /// What somebody has set for this node: for it alone comes before what is for all.
    fn settings(&self, image: &Image) -> Properties {
        let id = self.at_start.node_id.0.to_string();
        let of = |name: &str| image.configs.of(ConfigKind::BROKER, name);
        layered(of(""), of(&id), &[])
    }

    /// This node as it would be with settings that somebody wants to make, beside all others.
    ///
    /// # Errors
    /// What is wrong, for who wants it.
    pub fn check(&self, image: &Image, wanted: &[(&str, &str)], reach: Reach) -> Result<NodeConfig, String> {
        // What a key does not take at all is refused by the controller, in the same words for every broker.
        let is_value = |(name, text): &&(&str, &str)| {
            named_broker_key(name)
                .is_some_and(|key| key.update != Update::ReadOnly && key.parse(text).is_ok())
        };
        let wanted: Vec<(&str, &str)> = wanted.iter().filter(is_value).copied().collect();
        let id = self.at_start.node_id.0.to_string();
        let of = |name: &str| image.configs.of(ConfigKind::BROKER, name);
        let mut settings = match reach {
            Reach::One => layered(of(""), of(&id), &wanted),
            Reach::All => {
                let mut all = layered(of(""), &Settings::new(), &wanted);
                all.extend(layered(of(&id), &Settings::new(), &[]));
                all
            }
        };
        // What is without effect already does not stand in the way of anything else.
        for (name, _) in self.as_far_as_possible(self.settings(image)).1 {
            if wanted.iter().all(|(wanted, _)| *wanted != name) {
                settings.remove(&name);
            }
        }
        self.check_threads(&settings)?;
        let config = self.at_start.with_running(&settings).map_err(|mistakes| {
            let told: Vec<String> = mistakes.iter().map(|mistake| mistake.told()).collect();
            told.join("; ")
        })?;
        config.cleaner.check_change(&self.now.load().cleaner)?;
        Ok(config)
    }

    /// Numbers of threads change to a half or the double at one time at most: a slip of the finger stops no node.
    fn check_threads(&self, settings: &Properties) -> Result<(), String> {
        let now = self.now.load();
        for (name, text) in settings {
            let (Some(threads), Ok(wanted)) = (threads(&now, name), text.trim().parse::<i64>()) else {
                continue;
            };
            let threads = i64::try_from(threads).unwrap_or(i64::MAX);
            let bound = if wanted < (threads / 2).max(1) {
                "at least half"
            } else if wanted > threads.saturating_mul(2) {
                "not greater than double"
            } else {
                continue;
            };
            return Err(format!(
                "Dynamic thread count update validation failed for {name}={wanted}, value should be {bound} the current \
                 value {threads}"
            ));
        }
        Ok(())
    }
}

/// Settings as texts by name; each later layer comes before the earlier ones.
fn layered(first: &Settings, second: &Settings, third: &[(&str, &str)]) -> Properties {
    let stored = first.iter().chain(second).map(|(name, text)| (&**name, &**text));
    let all = stored.chain(third.iter().copied());
    // What only a restart changes may be there from another time.
    let changes = |name: &str| {
        let key = broker_key(name)
            .or_else(|| sasl_setting(name))
            .or_else(|| tls_setting(name));
        key.is_some_and(|key| key.update != Update::ReadOnly)
    };
    all.filter(|(name, _)| changes(name) || listener_setting(name).is_some())
        .map(|(name, text)| (name.to_owned(), text.to_owned()))
        .collect()
}

/// How many threads there are, if the name is that of a number of threads.
fn threads(now: &NodeConfig, name: &str) -> Option<usize> {
    Some(match name {
        "log.cleaner.threads" => now.cleaner.threads.max(1),
        "num.io.threads" => now.network.io_threads,
        "num.network.threads" => now.network.network_threads,
        "num.recovery.threads.per.data.dir" => now.logs.recovery_threads_per_data_dir,
        "num.replica.fetchers" => now.replication.fetchers,
        _ => {
            let (listener, key) = listener_setting(name)?;
            let shared = threads(now, key.name)?;
            now.of_listener(listener).network_threads.unwrap_or(shared)
        }
    })
}

impl fmt::Debug for Running {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Running").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use metadata::MetadataRecord;
    use wire::internal::metadata_log::ConfigRecord;

    use super::*;

    const ENGINE: &str = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory";

    struct Threads(AtomicUsize);

    impl Reconfigured for Threads {
        fn reconfigure(&self, now: &NodeConfig) {
            self.0.store(now.network.io_threads, Ordering::Relaxed);
        }
    }

    fn running() -> Running {
        let settings = testkit::settings(&[("num.io.threads", "4"), ("log.dirs", "/a,/b")]);
        Running::new(Arc::new(NodeConfig::from_properties(settings).unwrap()))
    }

    fn set(running: &Running, image: &mut Image, broker: &str, name: &str, value: Option<&str>) {
        let record = MetadataRecord::Config(ConfigRecord {
            resource_type: ConfigKind::BROKER.0,
            resource_name: broker.into(),
            name: name.into(),
            value: value.map(Into::into),
        });
        let mut delta = Delta::default();
        image.apply(&record, &mut delta).unwrap();
        running.apply(image, &delta);
    }

    #[test]
    fn parts_go_by_the_nearest_setting_that_makes_sense() {
        let (running, mut image) = (running(), Image::default());
        let threads = Arc::new(Threads(AtomicUsize::new(0)));
        running.attach(&threads);
        let now = || threads.0.load(Ordering::Relaxed);
        assert_eq!(now(), 4);
        for (broker, value, expected) in [
            ("", Some("5"), 5),
            ("1", Some("6"), 6),
            ("2", Some("7"), 6),
            ("", Some("8"), 6),
            ("1", None, 8),
            ("", Some("5000"), 4),
            ("", None, 4),
        ] {
            set(&running, &mut image, broker, "num.io.threads", value);
            assert_eq!(now(), expected, "{broker:?} {value:?}");
        }
        // One that is wrong takes nothing else along, and the file's own value of a fixed key stays.
        set(
            &running,
            &mut image,
            "",
            "max.connections.per.ip.overrides",
            Some("nowhere"),
        );
        set(&running, &mut image, "", "log.cleaner.threads", Some("500"));
        set(&running, &mut image, "", "node.id", Some("9"));
        set(&running, &mut image, "", "num.io.threads", Some("3"));
        assert_eq!((now(), running.config().node_id.0), (3, 1));
    }

    /// All of a configuration that may change while its node runs.
    fn changeable(it: &NodeConfig) -> String {
        let of_node = (&it.sasl, &it.secured, &it.network, &it.replication);
        let of_logs = (
            &it.logs,
            &it.cleaner,
            &it.scrubber,
            &it.cordoned_log_dirs,
            &it.disks,
        );
        let of_groups = (&it.consumer_groups, &it.share_groups, &it.streams_groups);
        let of_others = (
            &it.transactions,
            &it.share_partitions,
            &it.balancer,
            &it.log_dir_moves,
            &it.remote,
        );
        format!("{of_node:?} {of_logs:?} {of_groups:?} {of_others:?}")
    }

    #[test]
    fn every_key_that_is_said_to_change_changes_something() {
        let (running, mut image) = (running(), Image::default());
        let is_of_topics = |name: &str| {
            let quoted = format!("{name:?}");
            let mut keys = model::config::topic_keys().iter();
            keys.any(|key| format!("{:?}", key.synonyms).contains(&quoted))
                || name == "producer.id.expiration.ms"
        };
        let keys =
            model::config::running_broker_keys().filter(|key| key.is_honoured() && !is_of_topics(key.name));
        // Providers are read only at the start.
        let keys = keys.filter(|key| key.name != "config.providers");
        // Listeners and their logins have tests of their own, over sockets.
        let is_of_listeners = |name: &str| {
            ["listener", "sasl.", "principal."]
                .iter()
                .any(|it| name.starts_with(it))
        };
        // These are asked of the image: they say the same to every node.
        let of_image = [
            model::config::BALANCER_REQUESTED,
            model::config::BALANCER_SLOW_BROKERS,
            model::config::BROKER_DRAIN,
        ];
        for key in keys.filter(|key| !is_of_listeners(key.name) && !of_image.contains(&key.name)) {
            let before = changeable(&running.config());
            let changes = [
                "7", "77777777", "0.7", "true", "false", "*", "a:7", "required", ENGINE,
            ]
            .into_iter()
            .any(|text| {
                set(&running, &mut image, "1", key.name, Some(text));
                changeable(&running.config()) != before
            });
            assert!(changes, "{} is not read by NodeConfig::with_running", key.name);
            // An inline store would hide the store file that comes next.
            if key.name.starts_with("ssl.") {
                set(&running, &mut image, "1", key.name, None);
            }
        }
    }

    #[test]
    fn what_a_node_cannot_do_is_refused() {
        let (running, mut image) = (running(), Image::default());
        let check = |image: &Image, name, value, reach| {
            running
                .check(image, &[(name, value)], reach)
                .map_or_else(|why| why, |_| "taken".to_owned())
        };
        for (name, value, expected) in [
            ("num.io.threads", "8", "taken"),
            ("num.io.threads", "2", "taken"),
            (
                "num.io.threads",
                "9",
                "not greater than double the current value 4",
            ),
            ("num.io.threads", "1", "at least half the current value 4"),
            (
                "listeners",
                "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
                "taken",
            ),
            (
                "listeners",
                "PLAINTEXT://127.0.0.1:1",
                "cannot be changed dynamically",
            ),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:SSL",
                "cannot be changed dynamically",
            ),
            (
                "listener.name.plaintext.num.network.threads",
                "7",
                "double the current value 3",
            ),
            ("log.cleaner.threads", "0", "at least half"),
            ("log.cleaner.dedupe.buffer.size", "9", "1 MiB for each"),
            ("log.cleaner.dedupe.buffer.size", "1048576", "more than 1 MiB"),
            ("log.cleaner.dedupe.buffer.size", "1048577", "taken"),
            ("cordoned.log.dirs", "/b", "taken"),
            ("cordoned.log.dirs", "*", "taken"),
            ("cordoned.log.dirs", "/c", "each entry must be one of log.dirs"),
            (
                "max.connections.per.ip.overrides",
                "here",
                "each entry must be address:count",
            ),
            // Others say so.
            ("log.retention.ms", "soon", "taken"),
            ("node.id", "9", "taken"),
            ("no.such.key", "1", "taken"),
        ] {
            let told = check(&image, name, value, Reach::One);
            assert!(told.contains(expected), "{name}={value}: {told}");
        }
        // For all, but this one has a value of its own.
        set(&running, &mut image, "1", "num.io.threads", Some("4"));
        assert_eq!(check(&image, "num.io.threads", "100", Reach::All), "taken");
    }
}
