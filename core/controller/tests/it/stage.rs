//! Scripts. A line that is not indented is said to the controller; the indented lines after it are everything that comes
//! out of it: the answer, then each broker and each partition that changed, as it is now.
//!
//! ```text
//! topic t 1,2,3 min.insync.replicas=2      a topic of one partition
//!     t: 1 leads, in sync 1 2 3
//! heartbeat 2 stop                         a broker says what it wants: serve, fence, stop, stop-now
//!     stopping
//!     broker 2 stops
//!     t: 1 leads, in sync 1 3
//! alter topic t retention.ms=5             settings change; `broker all` has those of all brokers
//!     altered
//! at 9001                                  time passes, and is looked at
//! ```
//!
//! Each script opens with some brokers that serve. Whatever is written keeps the invariants, or the script ends there.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use controller::{
    AlterConfigs, BrokerHeartbeat, BrokerRegistration, BrokerSessions, BrokerWish, ConfigChange, Context,
    CreateTopic, Decision, ElectionType, FeatureUpdate, HeartbeatReply, KeptLogs, Mode, PlacedReplica,
    ProposedPartition, Reassignment, ReplicationFactorChange, UpgradeType, alter_configs, alter_partition,
    alter_reassignments, assign_replicas_to_dirs, balance_leaders, create_topics, elect_leaders,
    fence_expired_brokers, heartbeat, register_broker, unregister_broker, update_features,
};
use metadata::image::{Broker, ConfigKind, DIRECTORY_LOST, Image, LeaderRecovery, Partition};
use metadata::{Delta, MetadataRecord};
use model::{BrokerEpoch, BrokerId, ErrorCode, Offset, Uuid};
use wire::internal::metadata_log::ConfigRecord;

use super::configs::amendments;
use super::{Cluster, directory, registration};

/// Runs a script against a cluster of brokers 1 to `brokers`.
pub(crate) fn check(brokers: i32, script: &str) {
    check_in(Cluster::of(brokers), script);
}

pub(crate) fn check_in(cluster: Cluster, script: &str) {
    let mut stage = Stage {
        cluster,
        now_ms: 0,
        former: BTreeMap::new(),
        output: Vec::new(),
    };
    let mut actual = String::new();
    let expected: Vec<&str> = script.lines().filter(|line| !line.trim().is_empty()).collect();
    for line in expected.iter().filter(|line| !line.starts_with(' ')) {
        let _ = writeln!(actual, "{line}");
        stage.run(line);
        for output in stage.output.drain(..) {
            let _ = writeln!(actual, "    {output}");
        }
    }
    let actual_lines: Vec<&str> = actual.lines().collect();
    assert!(expected == actual_lines, "the script went like this:\n{actual}");
}

struct Stage {
    cluster: Cluster,
    now_ms: i64,
    /// The epochs that brokers had before they registered last.
    former: BTreeMap<i32, BrokerEpoch>,
    output: Vec<String>,
}

fn number(word: &str) -> i32 {
    word.parse().unwrap_or_else(|_| panic!("not a number: {word}"))
}

fn numbers(word: &str) -> impl Iterator<Item = i32> {
    word.split(',').map(number)
}

fn error(code: ErrorCode) -> String {
    format!("{code:?}")
}

impl Stage {
    fn run(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            ["topic", name, replicas, settings @ ..] => self.make(name, replicas, settings),
            ["at", now] => self.at(number(now).into()),
            ["another", "controller"] => self.cluster.sessions = BrokerSessions::new(9_000),
            ["lose", id, topic] => self.place(number(id), topic, DIRECTORY_LOST, &[]),
            ["register", id, kept @ ..] => self.register(number(id), kept),
            ["heartbeat", id, wish, more @ ..] => self.heartbeat(number(id), wish, more),
            ["propose", leader, topic, members, how @ ..] => {
                self.propose(number(leader), topic, members, how);
            }
            ["elect", kind, topics @ ..] => self.elect(kind, topics),
            ["move", topic, replicas, how @ ..] => self.reassign(topic, replicas, how),
            ["show", topic] => self.show(topic),
            ["balance", most] => {
                let most = number(most).unsigned_abs() as usize;
                let count = self.take(|context, _, _| balance_leaders(context, most));
                self.output.insert(0, format!("{count} changed"));
            }
            ["unregister", id] => {
                let id = BrokerId(number(id));
                let done = self.take(|context, sessions, _| unregister_broker(context, sessions, id));
                self.say(
                    done.map(|()| "unregistered".to_owned())
                        .map_err(|error| error.code()),
                );
            }
            ["alter", kind, name, settings @ ..] => self.alter(kind, name, &settings.join(" ")),
            ["minimum", resource, value] => self.set_minimum(resource, value),
            ["level", feature, level, how] => self.set_level(feature, number(level), how),
            ["place", id, topic, place, how @ ..] => {
                self.place(number(id), topic, directory(number(place)), how)
            }
            _ => panic!("unknown command: {line}"),
        }
    }

    /// What the answer was comes before what changed.
    fn say(&mut self, answer: Result<String, ErrorCode>) {
        self.output.insert(0, answer.unwrap_or_else(error));
    }

    fn epoch(&self, id: i32) -> BrokerEpoch {
        let broker = self.cluster.image().cluster.broker(BrokerId(id));
        broker.map_or(BrokerEpoch(-1), |broker| broker.epoch)
    }

    /// Takes a decision, writes it, and notes what changed.
    fn take<R>(&mut self, decide: impl FnOnce(&Context<'_>, &mut BrokerSessions, i64) -> Decision<R>) -> R {
        let before = self.cluster.image().clone();
        let (mut sessions, now_ms) = (self.cluster.sessions.clone(), self.now_ms);
        let reply = self
            .cluster
            .decide(|context, _| decide(context, &mut sessions, now_ms));
        self.cluster.sessions = sessions;
        self.tell_changes(&before);
        reply
    }

    fn tell_changes(&mut self, before: &Image) {
        let after = self.cluster.image().clone();
        let delta = Delta::between(before, &after);
        for id in delta.brokers {
            let state = after.cluster.broker(id).map_or("gone", state);
            self.output.push(format!("broker {id} {state}"));
        }
        for (topic, index, partition) in after.topics.partitions() {
            if delta
                .topics
                .get(&topic.id)
                .is_some_and(|change| change.partitions.contains(&index))
            {
                self.output
                    .push(format!("{}: {}", topic.name, described(partition)));
            }
        }
    }

    fn make(&mut self, name: &str, replicas: &str, settings: &[&str]) {
        let setting = |pair: &&str| {
            let (key, value) = pair.split_once('=').expect("key=value");
            (Arc::from(key), Some(Arc::from(value)))
        };
        let topic = CreateTopic {
            name: Arc::from(name),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![(0, numbers(replicas).map(BrokerId).collect())],
            configs: settings.iter().map(setting).collect(),
        };
        let made = self.take(|context, _, _| {
            create_topics(context, &[topic], Mode::Commit, &mut || {
                u64::from(name.as_bytes()[0])
            })
        });
        made[0].1.as_ref().expect("a topic");
    }

    fn at(&mut self, now_ms: i64) {
        self.now_ms = now_ms;
        self.take(fence_expired_brokers);
    }

    /// `kept` is `all`, `nothing`, or `all but T`; then perhaps `in DIRECTORY`, and `again` for the same process.
    fn register(&mut self, id: i32, how: &[&str]) {
        let last = Some(self.epoch(id)).filter(|epoch| epoch.0 >= 0);
        let kept = match how {
            ["all", "but", topic, ..] => KeptLogs {
                previous_broker_epoch: None,
                kept_broker_epoch: last,
                doubtful: [(self.topic_id(topic), [0].into())].into(),
            },
            ["all", ..] => KeptLogs::since(last),
            _ => KeptLogs::default(),
        };
        let mut joining = BrokerRegistration {
            kept,
            ..registration(id)
        };
        if let [.., "in", place] | [.., "in", place, "again"] = how {
            joining.log_dirs = numbers(place).map(directory).collect();
        }
        if let [.., "again"] = how {
            let broker = self
                .cluster
                .image()
                .cluster
                .broker(BrokerId(id))
                .expect("a broker");
            joining.incarnation_id = broker.incarnation_id;
        }
        let joined =
            self.take(|context, sessions, now_ms| register_broker(context, sessions, now_ms, &joining));
        if let (Ok(epoch), Some(last)) = (&joined, last)
            && *epoch != last
        {
            self.former.insert(id, last);
        }
        self.say(
            joined
                .map(|_| "registered".to_owned())
                .map_err(|error| error.code()),
        );
    }

    /// More words: `behind`, it has not acted on its registration; `as-before`, with its former epoch; `offline=D` and
    /// `cordoned=D`, directories.
    fn heartbeat(&mut self, id: i32, wish: &str, more: &[&str]) {
        let dirs = |key: &str| -> Option<Vec<Uuid>> {
            let named = more.iter().find_map(|word| word.strip_prefix(key))?;
            Some(numbers(named).map(directory).collect())
        };
        let epoch = if more.contains(&"as-before") {
            self.former[&id]
        } else {
            self.epoch(id)
        };
        let newest = self.cluster.context().next_offset.0 - 1;
        let beat = BrokerHeartbeat {
            id: BrokerId(id),
            epoch,
            applied: Offset(if more.contains(&"behind") {
                epoch.0 - 1
            } else {
                newest
            }),
            wish: match wish {
                "serve" => BrokerWish::Serve,
                "fence" => BrokerWish::Fence,
                "stop" => BrokerWish::ShutDown,
                "stop-now" => BrokerWish::ShutDownNow,
                _ => panic!("unknown wish: {wish}"),
            },
            offline_log_dirs: dirs("offline=").unwrap_or_default(),
            cordoned_log_dirs: dirs("cordoned="),
        };
        let reply = self.take(|context, sessions, now_ms| heartbeat(context, sessions, now_ms, &beat));
        let told = |reply: HeartbeatReply| {
            let is = match (reply.should_shut_down, reply.is_fenced) {
                (true, _) => "may stop",
                (false, true) => "fenced",
                (false, false) => "serves",
            };
            let behind = if reply.is_caught_up { "" } else { ", not caught up" };
            format!("{is}{behind}")
        };
        self.say(reply.map(told).map_err(|error| error.code()));
    }

    fn topic_id(&self, name: &str) -> Uuid {
        let topic = self.cluster.image().topics.by_name(name);
        topic.map_or(Uuid([0xee; 16]), |topic| topic.id)
    }

    /// A member with `!` is named with the epoch that it had before, one with `?` without any. How: `recovering`, or
    /// `leader-epoch+1` and the like.
    fn propose(&mut self, leader: i32, topic: &str, members: &str, how: &[&str]) {
        let shift = |key: &str| -> i32 {
            let shift = how.iter().find_map(|word| word.strip_prefix(key));
            shift.map_or(0, number)
        };
        let member = |word: &str| {
            let id = number(word.trim_end_matches(['!', '?']));
            let epoch = match word.as_bytes().last() {
                Some(b'!') => Some(self.former[&id]),
                Some(b'?') => None,
                _ => Some(self.epoch(id)),
            };
            (BrokerId(id), epoch)
        };
        let known = self
            .cluster
            .image()
            .topics
            .by_name(topic)
            .and_then(|topic| topic.partition(0).cloned());
        let proposal = ProposedPartition {
            topic_id: self.topic_id(topic),
            partition: 0,
            leader_epoch: model::LeaderEpoch(
                known.as_ref().map_or(0, |known| known.leader_epoch.0) + shift("leader-epoch"),
            ),
            partition_epoch: known.map_or(0, |known| known.partition_epoch) + shift("partition-epoch"),
            isr: members.split(',').map(member).collect(),
            leader_recovery: Some(if how.contains(&"recovering") {
                LeaderRecovery::Recovering
            } else {
                LeaderRecovery::Recovered
            }),
        };
        let epoch = if how.contains(&"as-before") {
            self.former[&leader]
        } else {
            self.epoch(leader)
        };
        let reply = self.take(|context, _, _| alter_partition(context, BrokerId(leader), epoch, &[proposal]));
        let told = reply.map_err(|error| error.code()).and_then(|mut results| {
            let state = results.remove(0).map_err(|error| error.code())?;
            assert_eq!(
                &state,
                &**self
                    .cluster
                    .image()
                    .topics
                    .by_name(topic)
                    .unwrap()
                    .partition(0)
                    .unwrap()
            );
            Ok("accepted".to_owned())
        });
        self.say(told);
    }

    fn elect(&mut self, kind: &str, topics: &[&str]) {
        let election = match kind {
            "preferred" => ElectionType::Preferred,
            "unclean" => ElectionType::Unclean,
            _ => panic!("unknown election: {kind}"),
        };
        let named: Vec<(Arc<str>, i32)> = topics.iter().map(|name| (Arc::from(*name), 0)).collect();
        let named = (!topics.is_empty()).then_some(&*named);
        let results = self.take(|context, _, _| elect_leaders(context, election, named));
        let each = results
            .iter()
            .flat_map(|(topic, results)| results.iter().map(move |(_, result)| (topic, result)));
        let told = each.map(|(topic, result)| match result {
            Ok(()) => format!("elected for {topic}"),
            Err(refused) => format!("{} for {topic}", error(refused.code())),
        });
        self.output.splice(0..0, told.collect::<Vec<_>>());
    }

    /// To some brokers, or `back`. How: `same-factor`.
    fn reassign(&mut self, topic: &str, replicas: &str, how: &[&str]) {
        let wanted = Reassignment {
            topic: topic.into(),
            partition: 0,
            replicas: (replicas != "back").then(|| numbers(replicas).map(BrokerId).collect()),
        };
        let factor = match how {
            ["same-factor"] => ReplicationFactorChange::Refused,
            _ => ReplicationFactorChange::Allowed,
        };
        let mut results = self.take(|context, _, _| alter_reassignments(context, &[wanted], factor));
        let taken = results.remove(0).map(|()| "taken".to_owned());
        self.say(taken.map_err(|error| error.code()));
    }

    /// Where a topic lies; each replica has to be in the directory of its broker.
    fn show(&mut self, topic: &str) {
        let topics = &self.cluster.image().topics;
        let partition = topics.by_name(topic).unwrap().partition(0).unwrap();
        let own: Vec<Uuid> = partition.replicas.iter().map(|id| directory(id.0)).collect();
        assert_eq!(partition.directories, own);
        assert_eq!(topics.moving().count(), topics.moving_count());
        let ids: Vec<String> = partition.replicas.iter().map(ToString::to_string).collect();
        let (epoch, moving) = (partition.leader_epoch.0, topics.moving_count());
        let shown = format!("on {}, leader epoch {epoch}, {moving} moving", ids.join(" "));
        self.output.push(shown);
    }

    fn alter(&mut self, kind: &str, name: &str, settings: &str) {
        let (kind, name) = match (kind, name) {
            ("topic", name) => (ConfigKind::TOPIC, name),
            ("broker", "all") => (ConfigKind::BROKER, ""),
            ("broker", name) => (ConfigKind::BROKER, name),
            _ => panic!("unknown resource: {kind} {name}"),
        };
        let change = AlterConfigs {
            kind,
            name: name.into(),
            change: ConfigChange::Amend(amendments(settings)),
        };
        let altered = self
            .take(|context, _, _| alter_configs(context, &[change], Mode::Commit))
            .remove(0);
        self.say(
            altered
                .map(|()| "altered".to_owned())
                .map_err(|error| error.code()),
        );
    }

    fn set_minimum(&mut self, resource: &str, value: &str) {
        let (resource_type, name) = match resource {
            "cluster" => (4, ""),
            topic => (if topic.parse::<i32>().is_ok() { 4 } else { 2 }, topic),
        };
        let setting = ConfigRecord {
            resource_type,
            resource_name: name.into(),
            name: "min.insync.replicas".into(),
            value: (value != "none").then(|| value.into()),
        };
        let told = self.take(|context, _, _| {
            match context.follow_min_insync_replicas(std::slice::from_ref(&setting)) {
                Ok(follow) => Decision {
                    records: [MetadataRecord::from(setting)]
                        .into_iter()
                        .chain(follow)
                        .collect(),
                    reply: "set".to_owned(),
                },
                Err(refused) => Decision::without_records(refused.to_string()),
            }
        });
        self.output.insert(0, told);
    }

    fn set_level(&mut self, feature: &str, level: i32, how: &str) {
        let update = FeatureUpdate {
            feature: Arc::from(feature),
            level: i16::try_from(level).unwrap(),
            upgrade_type: match how {
                "up" => UpgradeType::Upgrade,
                "safely-down" => UpgradeType::SafeDowngrade,
                "down" => UpgradeType::UnsafeDowngrade,
                _ => UpgradeType::Unknown,
            },
        };
        let reply = self.take(|context, _, _| update_features(context, &[update], 0, Mode::Commit));
        let told = reply.map_or_else(|refused| refused.reason, |()| "set".to_owned());
        self.output.insert(0, told);
    }

    fn place(&mut self, id: i32, topic: &str, directory: Uuid, how: &[&str]) {
        let replica = PlacedReplica {
            is_moved_log: how == ["moved"],
            directory,
            topic_id: self.topic_id(topic),
            partition: 0,
        };
        let epoch = self.epoch(id);
        let reply =
            self.take(|context, _, _| assign_replicas_to_dirs(context, BrokerId(id), epoch, &[replica]));
        let told = reply.map_err(|error| error.code()).and_then(|results| {
            results[0]
                .map(|()| "noted".to_owned())
                .map_err(|error| error.code())
        });
        self.say(told);
    }
}

fn state(broker: &Broker) -> &'static str {
    match (broker.fenced, broker.in_controlled_shutdown) {
        (true, _) => "is fenced",
        (false, true) => "stops",
        (false, false) => "serves",
    }
}

fn described(partition: &Partition) -> String {
    let named = |what: &str, brokers: &[BrokerId]| {
        let ids = brokers.iter().map(|id| format!(" {id}"));
        if brokers.is_empty() {
            String::new()
        } else {
            format!(", {what}{}", ids.collect::<String>())
        }
    };
    let leader = partition
        .leader
        .map_or_else(|| "nobody leads".to_owned(), |leader| format!("{leader} leads"));
    let recovering = if partition.leader_recovery == LeaderRecovery::Recovering {
        ", recovering"
    } else {
        ""
    };
    let in_sync = named("in sync", &partition.isr);
    let eligible = named("eligible", &partition.eligible_leader_replicas);
    let last = named("led last", &partition.last_known_elr);
    let adding = named("adding", &partition.adding_replicas);
    let removing = named("removing", &partition.removing_replicas);
    format!("{leader}{recovering}{in_sync}{eligible}{last}{adding}{removing}")
}
