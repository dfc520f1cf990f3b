//! What a member costs does not grow with its group, nor with the topics of the others. Work is counted, never timed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use coordinator::{
    Answer, Catalog, ConsumerFact, ConsumerHeartbeat, GroupConfig, Record, ShareFact, TopicShape,
};
use model::Uuid;

use crate::consumers::letters;
use crate::hosted::Hosted;
use crate::shares::{Groups, Topics, heartbeat};

/// Topics that count how often they are looked at.
#[derive(Debug, Default)]
struct Counted {
    topics: Topics,
    looks: AtomicUsize,
    matches: AtomicUsize,
}

impl Catalog for Counted {
    fn version(&self) -> i64 {
        self.topics.version()
    }

    fn topic(&self, name: &str) -> Option<TopicShape> {
        self.looks.fetch_add(1, Ordering::Relaxed);
        self.topics.topic(name)
    }

    fn name(&self, id: Uuid) -> Option<Arc<str>> {
        self.topics.name(id)
    }

    fn matching(&self, pattern: &str) -> Vec<Arc<str>> {
        self.matches.fetch_add(1, Ordering::Relaxed);
        letters(pattern)
            .filter(|name| self.topics.topic(name).is_some())
            .collect()
    }
}

/// With the topics `t` and `u`.
fn stage() -> (Groups, Arc<Counted>) {
    let counted = Arc::new(Counted::default());
    counted.topics.grow("t", 1);
    counted.topics.grow("u", 1);
    let config = GroupConfig {
        catalog: counted.clone(),
        ..GroupConfig::default()
    };
    (Hosted::new(config), counted)
}

fn consumer(member: &str, topics: &str, pattern: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group: "c".into(),
        member: member.into(),
        topics: Some(Arc::new(letters(topics).collect())),
        pattern: Some(pattern.into()),
        ..ConsumerHeartbeat::default()
    }
}

#[test]
fn the_record_of_a_member_holds_no_copy_of_names_that_its_group_has() {
    let (mut groups, _) = stage();
    let mut copies = Vec::new();
    for member in ["a", "b"] {
        let now = groups.now;
        let steps = [
            groups
                .shard
                .consumer_heartbeat(now, &consumer(member, "tu", ""), 0),
            groups.shard.share_heartbeat(now, &heartbeat(member, 0, "tu"), 0),
        ];
        for record in steps
            .iter()
            .flat_map(|step| &step.writes)
            .flat_map(|write| write.records.iter())
        {
            if let Record::Consumer {
                fact: ConsumerFact::Member(_, Some(it)),
                ..
            }
            | Record::Share {
                fact: ShareFact::Member(_, Some(it)),
                ..
            } = record
            {
                copies.push(it.topics.clone());
            }
        }
    }
    assert!(Arc::ptr_eq(&copies[0], &copies[2]) && Arc::ptr_eq(&copies[1], &copies[3]));
}

#[test]
fn who_comes_to_a_share_group_or_goes_has_topics_looked_at_only_if_the_subscriptions_change() {
    let (mut groups, counted) = stage();
    let mut looks = |member: &str, epoch, topics: &str| {
        let answer =
            groups.call(|shard, now| shard.share_heartbeat(now, &heartbeat(member, epoch, topics), 0));
        assert!(matches!(answer, Answer::Membership(Ok(_))));
        counted.looks.swap(0, Ordering::Relaxed)
    };
    looks("a", 0, "t");
    assert_eq!(looks("b", 0, "t"), 0);
    assert_eq!(looks("b", -1, ""), 0);
    assert_eq!(looks("b", 0, "tu"), 2);
    assert_eq!(looks("b", -1, ""), 1);
}

#[test]
fn a_pattern_is_matched_once_until_topics_change() {
    let (mut groups, counted) = stage();
    let mut matches = |member: &str, pattern: &str| {
        groups.pass(1_000);
        groups.call(|shard, now| shard.consumer_heartbeat(now, &consumer(member, "", pattern), 0));
        let plan = groups.shard.planning("c").unwrap().run();
        groups.decide(|shard, now| shard.planned(now, plan));
        let members = groups.shard.describe_consumers("c").unwrap().members;
        let assigned: usize = members.iter().map(|it| it.target.len()).sum();
        (counted.matches.swap(0, Ordering::Relaxed), assigned)
    };
    assert_eq!(matches("a", "tv"), (1, 1));
    assert_eq!(matches("b", "tv"), (0, 1));
    assert_eq!(matches("c", "u"), (1, 2));
    counted.topics.grow("v", 1);
    assert_eq!(matches("d", "u"), (2, 3));
}
