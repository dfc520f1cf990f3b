//! What a move sets in a cluster for a while: throttles and cordons. Each bears a mark, so that a later run knows it from
//! what an operator has set, which is never touched.
//!
//! Only who copies is throttled, by the settings that both kinds of brokers know. At a leader Apache Kafka would count what
//! the replicas in sync fetch against the rate, and a busy partition would never arrive.

use std::collections::BTreeSet;

use client::{Client, ClientError, ConfigChange, ConfigResource, ConfigSource, CreateMode};
use model::ErrorCode;

use super::look::{entries_of, layer};
use super::state::{Node, State};

const LIST: &str = "follower.replication.throttled.replicas";
/// An item for a partition that no topic has. What follows it in a list is a move's.
const IN_LIST: &str = "2147483647:0";

/// A setting of a broker, and the one without a meaning that is set with it.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    key: &'static str,
    mark: &'static str,
}

pub(super) const RATE: Mark = Mark {
    key: "follower.replication.throttled.rate",
    mark: "gracchus.move.throttle",
};
pub(super) const CORDON: Mark = Mark {
    key: "cordoned.log.dirs",
    mark: "gracchus.move.cordon",
};

impl Mark {
    pub(super) fn is_on(self, node: &Node) -> bool {
        node.set.contains_key(self.mark)
    }

    /// Whether it has another value or none, and is not an operator's.
    pub(super) fn is_wanted(self, node: &Node, value: &str) -> bool {
        match self.is_on(node) {
            true => node.setting(self.key) != Some(value),
            false => !node.set.contains_key(self.key),
        }
    }

    pub(super) async fn set(self, client: &Client, node: &mut Node, value: &str) -> Result<(), ClientError> {
        let both = [(self.key, value), (self.mark, "true")];
        let changes = both.map(|(key, it)| (key.to_owned(), ConfigChange::Set(it.to_owned())));
        let broker = ConfigResource::Broker(node.id);
        client
            .alter_configs(&broker, &changes, CreateMode::Create)
            .await?;
        node.set
            .extend(both.map(|(key, it)| (key.to_owned(), Some(it.to_owned()))));
        Ok(())
    }

    pub(super) async fn remove(self, client: &Client, id: i32) -> Result<(), ClientError> {
        let changes = [self.key, self.mark].map(|key| (key.to_owned(), ConfigChange::Delete));
        client
            .alter_configs(&ConfigResource::Broker(id), &changes, CreateMode::Create)
            .await
    }
}

/// A topic's list with these copies in place of those that a move had put there; empty for none.
pub(super) fn list_with(list: &str, copies: &BTreeSet<(i32, i32)>) -> String {
    let items = list.split(',').map(str::trim).filter(|it| !it.is_empty());
    let mut items: Vec<String> = items.take_while(|it| *it != IN_LIST).map(str::to_owned).collect();
    if !copies.is_empty() && items != ["*"] {
        let own = copies
            .iter()
            .map(|(partition, broker)| format!("{partition}:{broker}"));
        let own: Vec<String> = own.filter(|it| !items.contains(it)).collect();
        items.push(IN_LIST.to_owned());
        items.extend(own);
    }
    items.join(",")
}

/// Has these copies of a topic throttled, each a partition and a broker, and no others of a move.
pub(super) async fn throttle(
    client: &Client,
    topic: &str,
    copies: &BTreeSet<(i32, i32)>,
) -> Result<(), ClientError> {
    let topic = ConfigResource::Topic(topic.to_owned());
    let changed = async {
        let settings = layer(&entries_of(client, &topic).await?, ConfigSource::Topic);
        let list = settings.get(LIST).cloned().flatten().unwrap_or_default();
        // Also where nothing seems to change: the broker that was asked may not know of the last change yet.
        let change = match list_with(&list, copies) {
            list if list.is_empty() => ConfigChange::Delete,
            list => ConfigChange::Set(list),
        };
        client
            .alter_configs(&topic, &[(LIST.to_owned(), change)], CreateMode::Create)
            .await
    };
    match changed.await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(()),
        changed => changed,
    }
}

/// The topics whose lists a move has changed.
pub(super) fn throttled_topics(state: &State) -> impl Iterator<Item = &String> {
    let is_marked = |list: &String| list.split(',').any(|it| it.trim() == IN_LIST);
    let topics = state.topics.iter();
    let marked = topics.filter(move |(_, it)| it.get(LIST).and_then(Option::as_ref).is_some_and(is_marked));
    marked.map(|(topic, _)| topic)
}

pub(super) fn has_throttles(state: &State) -> bool {
    throttled_topics(state).next().is_some() || state.nodes.values().any(|it| it.is_serving && RATE.is_on(it))
}
