//! What is in the way of a move, and what its operator should know. Asks nobody.

use std::collections::{BTreeMap, BTreeSet};

use broker::config::{Given, OWN_TOPIC_SETTINGS, Origin};
use gracchus_terminal::bar::size;
use gracchus_terminal::output;
use metadata::image::{FORMAT, KRAFT_VERSION, METADATA_VERSION, METADATA_VERSION_MAX, supported_features};
use model::config::{named_broker_key, validate_foreign_topic_configs};

use super::files::{self, AUTO_JOIN, BOOTSTRAP_SERVERS, VOTERS};
use super::placing::{self, Goal};
use super::state::Step::{self, Check, Nodes, Replicas, Retire, Trial, Voters};
use super::state::{Kind, Node, State, Way};
use super::{marks, seats};

/// The level of `metadata.version` that Apache Kafka 4.3 brought: the oldest release that moves are tried with.
pub(super) const OLDEST_RELEASE: i16 = 30;
/// The one from which on voters can change, 3.9-IV0.
const OLDEST_LEVEL: i16 = 21;
const NAMED: usize = 5;
const EVERY_STEP: &[Step] = &Step::EACH;

/// Something that was found.
#[derive(Debug)]
pub(super) struct Finding {
    /// The steps that do not begin because of it; none for what is only worth knowing.
    pub(super) stops: &'static [Step],
    /// Whether it may be over in a moment.
    pub(super) may_pass: bool,
    pub(super) text: String,
}

struct Checks<'a> {
    state: &'a State,
    way: &'a Way,
    found: Vec<Finding>,
}

/// The first of some things, and how many more there are.
pub(super) fn named(all: impl IntoIterator<Item: ToString>) -> String {
    let names: Vec<String> = all.into_iter().map(|it| it.to_string()).collect();
    output::some_of(&names, names.len(), NAMED)
}

fn release(level: i16) -> String {
    model::metadata_version_name(level).map_or(format!("level {level}"), str::to_owned)
}

pub(super) fn findings(state: &State, way: &Way) -> Vec<Finding> {
    let found = Vec::new();
    let mut checks = Checks { state, way, found };
    checks.nodes_that_are_down();
    checks.partitions();
    checks.leftovers();
    if state.of_kind(way.to.other()).next().is_some() {
        checks.versions();
        checks.quorum();
        checks.listeners();
        checks.room();
        if way.to == Kind::Gracchus {
            checks.settings_of_nodes();
            checks.settings_of_topics();
        } else {
            checks.settings_that_kafka_ignores();
        }
    }
    checks.found
}

/// The earlier step that has to come first. The votes go only after the data, so that old brokers that lose the quorum hold
/// nothing; but not on the way back, which may be taken because of the controllers.
pub(super) fn earlier(step: Step, state: &State, way: &Way) -> Option<String> {
    let holds_some = || {
        let mut all = state.partitions.values();
        all.any(|it| placing::is_due(it, state, way, Goal::All))
    };
    let earlier = match step {
        Voters if way.to == Kind::Gracchus && seats::next(state, way).is_some() && holds_some() => Replicas,
        Retire if holds_some() => Replicas,
        Retire if !seats::old_voters(state, way).is_empty() => Voters,
        _ => return None,
    };
    Some(format!("run --step {earlier} first"))
}

impl Checks<'_> {
    fn stop(&mut self, stops: &'static [Step], text: String) {
        let may_pass = false;
        self.found.push(Finding {
            stops,
            may_pass,
            text,
        });
    }

    fn hold(&mut self, stops: &'static [Step], text: String) {
        let may_pass = true;
        self.found.push(Finding {
            stops,
            may_pass,
            text,
        });
    }

    fn note(&mut self, text: String) {
        self.stop(&[], text);
    }

    fn nodes_that_are_down(&mut self) {
        let (state, way) = (self.state, self.way);
        for node in state
            .nodes
            .values()
            .filter(|it| !it.is_up() && state.is_needed(it.id))
        {
            let id = node.id;
            match node.kind {
                // That may be why somebody goes back.
                Some(kind) if kind != way.to && (way.to == Kind::Kafka || way.lost.contains(&id)) => {
                    self.note(format!(
                        "node {id} is offline and will be replaced without being contacted"
                    ));
                }
                _ if node.broker.is_none() && state.following(id).is_some() => self.hold(
                    EVERY_STEP,
                    format!(
                        "controller {id} is unreachable at {}: open that port to this host and pass its \
                         client configuration with --controller-config",
                        output::dash(node.controller_address())
                    ),
                ),
                Some(kind) if kind == way.to => {
                    self.hold(
                        &[Trial, Replicas, Voters, Retire],
                        format!("node {id} is offline: start it"),
                    );
                }
                _ => self.hold(
                    EVERY_STEP,
                    format!("node {id} is offline: start it, or add --lost {id} if it is permanently lost"),
                ),
            }
        }
    }

    fn partitions(&mut self) {
        let state = self.state;
        let (mut unled, mut behind) = (Vec::new(), Vec::new());
        // What is behind on a node that is given up is mended by the move.
        let is_given_up = |id: i32| {
            state.is(id, self.way.to.other()) && (self.way.to == Kind::Kafka || self.way.lost.contains(&id))
        };
        for (partition, it) in &state.partitions {
            if it.leader.is_none() {
                unled.push(partition);
            } else if !it.behind().all(is_given_up) {
                behind.push(partition);
            }
        }
        let steps = &[Check, Trial, Replicas, Retire];
        if !unled.is_empty() {
            let text = format!(
                "offline partitions {}: start the brokers that host them",
                named(unled)
            );
            self.hold(steps, text);
        }
        if !behind.is_empty() {
            let text = "`gracchus cluster health` shows the affected brokers";
            self.hold(
                steps,
                format!("under-replicated partitions {}: {text}", named(behind)),
            );
        }
    }

    fn leftovers(&mut self) {
        if marks::has_throttles(self.state) {
            let text = "migration throttles are set; if no migration is running, an interrupted run left them, and \
                 any --step removes them";
            self.note(text.to_owned());
        }
    }

    fn versions(&mut self) {
        let (state, level) = (self.state, self.state.level(METADATA_VERSION));
        let is_old = |node: &&Node| node.newest_level.is_some_and(|it| it < OLDEST_RELEASE);
        let old: Vec<i32> = state
            .of_kind(Kind::Kafka)
            .filter(is_old)
            .map(|it| it.id)
            .collect();
        if !old.is_empty() {
            let text = "runs an Apache Kafka release older than 4.3: upgrade it first";
            self.stop(EVERY_STEP, format!("node {} {text}", named(old)));
        }
        if level < OLDEST_LEVEL {
            let text = "voter changes require 3.9-IV0: upgrade it with `kafka-features.sh upgrade \
                 --release-version 4.3`";
            self.stop(
                EVERY_STEP,
                format!("metadata.version is {}, but {text}", release(level)),
            );
        }
        if self.way.to == Kind::Kafka {
            if state.level(FORMAT) > 0 {
                let text = "is finalized, which prevents Apache Kafka from starting: downgrade it if still \
                     possible (see docs/operations/restarts-and-upgrades.md)";
                self.stop(EVERY_STEP, format!("{FORMAT} {} {text}", state.level(FORMAT)));
            }
            let text = format!(
                "metadata.version is {}: older Apache Kafka releases cannot join",
                release(level)
            );
            return self.note(text);
        }
        let served = supported_features();
        for (name, level) in state.levels.iter().filter(|(it, _)| !it.starts_with("gracchus.")) {
            let max = served.get(name.as_str()).map_or(0, |levels| levels.max);
            if *level > max {
                let text = format!(
                    "the cluster has {name}={level}, but this version of Gracchus supports up to {max}"
                );
                self.stop(
                    EVERY_STEP,
                    text + ": use a newer version, or downgrade the feature with kafka-features.sh",
                );
            }
        }
        if state
            .of_kind(Kind::Kafka)
            .any(|it| it.newest_level > Some(METADATA_VERSION_MAX))
        {
            self.note(
                "Apache Kafka is newer than this version of Gracchus: do not upgrade any feature level"
                    .to_owned(),
            );
        }
    }

    fn quorum(&mut self) {
        let (state, way) = (self.state, self.way);
        let is_on_zookeeper = |node: &Node| {
            let has = |key| node.setting(key).is_some();
            has("zookeeper.connect") && !has(VOTERS) && !has(BOOTSTRAP_SERVERS)
        };
        if state.of_kind(Kind::Gracchus).any(is_on_zookeeper) {
            let text = "the cluster runs in ZooKeeper mode, so Apache Kafka cannot join it: see \"Leaving \
                 ZooKeeper\" in docs/operations/zookeeper.md";
            return self.stop(EVERY_STEP, text.to_owned());
        }
        if state.level(KRAFT_VERSION) == 0 {
            let text = "the cluster has a static quorum (controller.quorum.voters, kraft.version=0): add \
                 --dynamic-quorum, or run `kafka-features.sh upgrade --feature kraft.version=1`; both \
                 Apache Kafka and Gracchus support it, and it cannot be undone";
            self.stop(&[Check, Nodes, Voters], text.to_owned());
        }
        for old in files::unreplaced(state, way) {
            let twin = way.twin(old.id);
            if state.is(twin, way.to.other()) {
                let text = format!("node {} would be replaced by id {twin}, which is in use", old.id);
                self.stop(&[Check, Nodes], text + ": choose another --id-offset");
            }
        }
        self.guidance();
        let old = seats::old_voters(state, way);
        if old.is_empty() {
            return;
        }
        let joins = |it: &&Node| {
            it.setting(AUTO_JOIN)
                .is_some_and(|it| it.eq_ignore_ascii_case("true"))
        };
        let joining = state
            .of_kind(Kind::Kafka)
            .filter(joins)
            .filter(|_| way.to == Kind::Gracchus);
        let joining: Vec<i32> = joining.map(|node| node.id).collect();
        if !joining.is_empty() {
            let text = format!(
                "has {AUTO_JOIN}=true and would rejoin the quorum once removed: disable it and restart"
            );
            self.stop(&[Check, Voters], format!("node {} {text}", named(joining)));
        }
        let (new, needed) = (seats::controllers(state, way.to).count(), old.len().min(3));
        if new < needed {
            let text = format!(
                "the quorum needs {needed} running {} controllers, found {new}",
                way.to
            );
            self.hold(&[Voters], text + "; add them with --step nodes");
        }
    }

    /// Whether the old nodes will find the new controllers.
    fn guidance(&mut self) {
        let (state, way) = (self.state, self.way);
        let unguided = seats::unguided(state, way);
        if seats::controllers(state, way.to).next().is_none() || unguided.is_empty() {
            return;
        }
        let nodes = format!(
            "the configuration file of node {} lists no new controller",
            named(unguided)
        );
        let restart = format!(
            "a restart with {BOOTSTRAP_SERVERS}={}",
            files::controllers(state, way)
        );
        let has_guide = seats::controllers(state, way.to.other()).count() > 1;
        if has_guide || seats::old_voters(state, way).is_empty() {
            return self.note(format!(
                "{nodes}; after the voters are replaced, the node loses contact with the quorum at the next \
                 election and needs {restart}"
            ));
        }
        let text = format!(
            "{nodes}, so it would lose the quorum when the only old voter is removed: it needs {restart} in \
             place of {VOTERS}"
        );
        self.stop(&[Voters], text);
    }

    fn settings_that_kafka_ignores(&mut self) {
        for key in OWN_TOPIC_SETTINGS {
            let is_set = |value: &Option<String>| value.as_deref() != Some("");
            let topics = self
                .state
                .topics
                .iter()
                .filter(|(_, it)| it.get(key).is_some_and(is_set));
            let topics: Vec<&String> = topics.map(|(name, _)| name).collect();
            if !topics.is_empty() {
                let text = format!(
                    "topic {} sets {key}, which Apache Kafka would ignore: delete the override",
                    named(topics)
                );
                self.stop(&[Check, Nodes, Trial, Replicas], text);
            }
        }
    }

    /// Clients and nodes find a broker by the name of a listener, and expect its protocol.
    fn listeners(&mut self) {
        let (state, way) = (self.state, self.way);
        let is_broker = |node: &&Node| node.is_running && node.has_role("broker");
        let old = state.of_kind(way.to.other()).filter(is_broker);
        let mut all = old.map(listeners_of);
        let first = all.next().unwrap_or_default();
        let common = all.fold(first, |common, own| &common & &own);
        for new in state.of_kind(way.to).filter(is_broker) {
            let lacking = &common - &listeners_of(new);
            if !lacking.is_empty() {
                let text = format!(
                    "node {} lacks what the old brokers provide: {}",
                    new.id,
                    named(lacking)
                );
                self.stop(
                    &[Check, Trial, Replicas, Retire],
                    text + "; update its configuration file and restart it",
                );
            }
        }
    }

    fn room(&mut self) {
        let (state, way) = (self.state, self.way);
        let has_brokers = state.of_kind(way.to).any(|node| node.is_serving);
        for (goal, step) in [(Goal::One, &[Trial]), (Goal::All, &[Replicas])] {
            let stuck = placing::stuck(state, way, goal);
            if !stuck.is_empty() {
                let text = match has_brokers {
                    true => format!(
                        "not enough new brokers or racks online for partitions {}",
                        named(stuck)
                    ),
                    false => format!("no {} broker is online", way.to),
                };
                self.hold(step, text + "; add brokers with --step nodes");
            }
        }
        let old = state.of_kind(way.to.other()).map(|node| node.disks.bytes);
        let bytes = old.fold(0, u64::saturating_add);
        let mut new = state
            .of_kind(way.to)
            .filter(|it| it.is_serving)
            .map(|it| it.disks.free);
        let free = new.try_fold(0, |sum: u64, free| Some(sum.saturating_add(free?)));
        if let Some(free) = free.filter(|free| has_brokers && *free < bytes) {
            let text = format!(
                "{} must be reassigned, but the new brokers have {} free",
                size(bytes),
                size(free)
            );
            return self.stop(&[Trial, Replicas], text + ": add disks or brokers");
        }
        for old in state.of_kind(way.to.other()) {
            let twin = state.nodes.get(&way.twin(old.id));
            let twin = twin.filter(|it| it.kind == Some(way.to) && !it.disks.is_cordoned);
            if let Some(free) = twin
                .and_then(|it| it.disks.free)
                .filter(|free| *free < old.disks.bytes)
            {
                let (id, bytes, free) = (way.twin(old.id), size(old.disks.bytes), size(free));
                let text = format!("node {id} needs {bytes} but has {free} free: add disks");
                self.stop(&[Trial, Replicas], text);
            }
        }
    }

    /// Each sentence is said once, for all nodes for which it holds.
    fn settings_of_nodes(&mut self) {
        let mut said = BTreeMap::<(bool, String), Vec<i32>>::new();
        for node in self.state.of_kind(Kind::Kafka).filter(|node| node.is_running) {
            let (refused, notes) = review(node, self.state, self.way);
            let all = refused.into_iter().map(|it| (true, it));
            for finding in all.chain(notes.into_iter().map(|it| (false, it))) {
                said.entry(finding).or_default().push(node.id);
            }
        }
        for ((is_refused, text), ids) in said {
            let stops = if is_refused { EVERY_STEP } else { &[] };
            self.stop(stops, format!("node {}: {text}", named(ids)));
        }
    }

    fn settings_of_topics(&mut self) {
        let mut refused = BTreeMap::<String, Vec<&str>>::new();
        for (topic, settings) in &self.state.topics {
            let told = settings.iter().filter(|(_, value)| value.is_some());
            if let Err(error) =
                validate_foreign_topic_configs(told.map(|(key, it)| (key.as_str(), it.as_deref())))
            {
                refused.entry(error.to_string()).or_default().push(topic);
            }
        }
        for (error, topics) in refused {
            self.stop(EVERY_STEP, format!("topic {}: {error}", named(topics)));
        }
    }
}

/// What others rely on in a broker, in words: its listeners with their protocols, and whether it asks for rights.
fn listeners_of(node: &Node) -> BTreeSet<String> {
    let of_controllers = node
        .setting("controller.listener.names")
        .unwrap_or_default()
        .to_uppercase();
    let map = node.list("listener.security.protocol.map");
    let protocol = |name: &str| {
        let mut pairs = map.iter().filter_map(|it| it.split_once(':'));
        let own = pairs.find(|(it, _)| it.trim().eq_ignore_ascii_case(name));
        own.map_or(name, |(_, protocol)| protocol.trim()).to_uppercase()
    };
    let names = files::endpoints(node, "listeners")
        .into_iter()
        .map(|it| it.listener);
    let names = names.filter(|name| !of_controllers.split(',').any(|it| it.trim() == name));
    let mut all: BTreeSet<_> = names
        .map(|it| format!("listener {it} with {}", protocol(&it)))
        .collect();
    if all.iter().any(|it| it.contains(" with SASL_")) {
        let mechanisms = node.list("sasl.enabled.mechanisms").into_iter();
        all.extend(mechanisms.map(|it| format!("SASL mechanism {it}")));
    }
    all.extend(
        node.setting("authorizer.class.name")
            .map(|_| "an authorizer".to_owned()),
    );
    all
}

/// What a node of Gracchus would refuse of a node's settings, and what else it would say of them.
fn review(node: &Node, state: &State, way: &Way) -> (Vec<String>, Vec<String>) {
    let mut settings = state.shared.clone();
    settings.extend(files::derived(node, state, way));
    let mut given = Given::default();
    for (key, value) in &settings {
        if let Some(value) = value {
            given.set(key, value.as_str(), Origin::Flag("the node's configuration"));
        }
    }
    let (review, secrets) = (given.review(), files::secrets(&settings));
    let (mut refused, mut notes) = (Vec::new(), Vec::new());
    for mistake in review
        .config
        .as_ref()
        .err()
        .into_iter()
        .flat_map(|all| all.iter())
    {
        let key = mistake.key().unwrap_or_default();
        let wants_secret = ["sasl.", "ssl.", "delegation."].iter().any(|it| key.contains(it));
        if secrets.is_empty() || !wants_secret || key.ends_with(".class") {
            refused.push(mistake.to_string());
        }
    }
    if node.setting("transaction.two.phase.commit.enable") == Some("true") {
        refused.push(
            "transaction.two.phase.commit.enable is set, but Gracchus does not support two-phase commit"
                .to_owned(),
        );
    }
    let mut idle = review.idle;
    let unknown = node.file.keys().filter(|key| named_broker_key(key).is_none());
    idle.extend(unknown.cloned());
    if !idle.is_empty() {
        notes.push(format!("ignored by Gracchus: {}", idle.join(", ")));
    }
    if !secrets.is_empty() {
        notes.push(format!("secrets to copy manually: {}", secrets.join(", ")));
    }
    (refused, notes)
}
