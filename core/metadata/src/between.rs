//! What differs between two images, for who jumps from one to the other: a snapshot that replaces an image has no records
//! in between, and says of nothing that it is gone.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{BrokerId, Uuid};

use crate::delta::{ConfigResource, Delta, TopicChange, TopicFate};
use crate::image::{Broker, Configs, Controller, Image, ScramCredential, Topic};

/// The keys under which there is another value now, or none any more.
fn differing<K: Ord, V: PartialEq>(
    old: impl Iterator<Item = (K, V)>,
    new: impl Iterator<Item = (K, V)>,
) -> Vec<K> {
    let mut gone: BTreeMap<K, V> = old.collect();
    let mut keys: Vec<K> = new
        .filter_map(|(key, value)| (gone.remove(&key).as_ref() != Some(&value)).then_some(key))
        .collect();
    keys.extend(gone.into_keys());
    keys
}

fn topic_change(old: Option<&Topic>, new: Option<&Topic>) -> Option<TopicChange> {
    match (old, new) {
        (None, None) => None,
        (Some(old), None) => Some(TopicChange::deleted(old.name.clone())),
        (None, Some(new)) => {
            let mut change = TopicChange::created(new.name.clone());
            change.partitions.extend(new.partitions.keys());
            Some(change)
        }
        (Some(old), Some(new)) => Some(TopicChange {
            name: new.name.clone(),
            fate: TopicFate::Kept,
            // Partitions never go but with their topic.
            partitions: differing(old.partitions.iter(), new.partitions.iter())
                .into_iter()
                .copied()
                .filter(|index| new.partitions.contains_key(index))
                .collect(),
        }),
    }
}

fn topics(old: &Image, new: &Image) -> BTreeMap<Uuid, TopicChange> {
    if Arc::ptr_eq(&old.topics, &new.topics) {
        return BTreeMap::new();
    }
    fn by_id(image: &Image) -> impl Iterator<Item = (Uuid, &Arc<Topic>)> {
        image.topics.iter().map(|topic| (topic.id, topic))
    }
    let ids = differing(by_id(old), by_id(new)).into_iter();
    let of = |image: &'_ Image, id| image.topics.by_id(id).cloned();
    ids.filter_map(|id| Some((id, topic_change(of(old, id).as_deref(), of(new, id).as_deref())?)))
        .collect()
}

fn configs<'a>(old: &'a Configs, new: &'a Configs) -> impl Iterator<Item = ConfigResource> + 'a {
    let kinds = ConfigResource::KINDS.into_iter();
    kinds.flat_map(move |kind| {
        let names = differing(old.resources(kind), new.resources(kind)).into_iter();
        names.map(move |name| ConfigResource {
            kind,
            name: name.clone(),
        })
    })
}

impl Delta {
    /// What an image has, lacks or has otherwise than an older one: everything a reader of the old one must act on,
    /// what vanished included.
    pub fn between(old: &Image, new: &Image) -> Delta {
        fn brokers(image: &Image) -> impl Iterator<Item = (&BrokerId, &Broker)> {
            image.cluster.brokers().map(|broker| (&broker.id, broker))
        }
        fn controllers(image: &Image) -> impl Iterator<Item = (&i32, &Controller)> {
            image.cluster.controllers().map(|it| (&it.id, it))
        }
        fn users(image: &Image) -> impl Iterator<Item = ((&Arc<str>, i8), &ScramCredential)> {
            image.scram.iter().map(|(kind, user, it)| ((user, kind), it))
        }
        let users = differing(users(old), users(new));
        Delta {
            topics: topics(old, new),
            configs: configs(&old.configs, &new.configs).collect(),
            brokers: cloned(differing(brokers(old), brokers(new))),
            controllers: cloned(differing(controllers(old), controllers(new))),
            features: cloned(differing(old.features.iter(), new.features.iter())),
            quotas: cloned(differing(old.quotas.iter(), new.quotas.iter())),
            acls: differing(old.acls.iter(), new.acls.iter()).into_iter().collect(),
            scram_users: cloned(users.into_iter().map(|(user, _)| user)),
            delegation_tokens: cloned(differing(
                old.delegation_tokens.iter(),
                new.delegation_tokens.iter(),
            )),
            producer_ids: old.next_producer_id != new.next_producer_id,
        }
    }
}

fn cloned<'a, K: Clone + Ord + 'a, C: FromIterator<K>>(keys: impl IntoIterator<Item = &'a K>) -> C {
    keys.into_iter().cloned().collect()
}
