//! Groups share the one thread that assigns.

use std::sync::atomic::AtomicBool;

use coordinator::{Catalog, ConsumerHeartbeat, Matches, TopicShape};

use super::*;

/// No topics, and the pattern `costly` finds that out only when a test lets it.
#[derive(Debug, Default)]
struct Slow {
    may_end: Arc<AtomicBool>,
}

impl Catalog for Slow {
    fn version(&self) -> i64 {
        0
    }

    fn topic(&self, _: &str) -> Option<TopicShape> {
        None
    }

    fn name(&self, _: Uuid) -> Option<Arc<str>> {
        None
    }

    fn matching(&self, pattern: &str) -> Vec<Arc<str>> {
        self.matching_in_parts(pattern).flatten().collect()
    }

    fn matching_in_parts(&self, pattern: &str) -> Matches {
        let (may_end, is_costly) = (self.may_end.clone(), pattern == "costly");
        Box::new(std::iter::from_fn(move || {
            std::thread::sleep(Duration::from_millis(1));
            (is_costly && !may_end.load(Ordering::Relaxed)).then(Vec::new)
        }))
    }
}

#[test]
fn patterns_that_take_long_hold_up_no_other_group_and_are_matched_in_the_end() {
    let catalog = Arc::new(Slow::default());
    let stage = Stage::with((0..2).map(|_| Arc::default()).collect(), catalog.clone());
    let join = |group: &str, pattern: &str| {
        let request = ConsumerHeartbeat {
            group: group.into(),
            member: "a".into(),
            pattern: Some(pattern.into()),
            ..ConsumerHeartbeat::default()
        };
        let asked = stage.ask(group, |shard, now, waiter| {
            shard.consumer_heartbeat(now, &request, waiter)
        });
        asked.unwrap();
    };
    let awaits_plan = |group: &str| {
        stage
            .groups
            .look(group, |shard, _| shard.planning(group).is_some())
            .unwrap()
    };
    let is_planned_soon = |group: &str| {
        (0..4_000).any(|_| {
            std::thread::sleep(Duration::from_millis(5));
            !awaits_plan(group)
        })
    };
    let costly: Vec<String> = (0..10).map(|number| format!("costly-{number}")).collect();
    costly.iter().for_each(|group| join(group, "costly"));
    join("honest", "cheap");
    let (is_served, others_wait) = (is_planned_soon("honest"), costly.iter().all(|it| awaits_plan(it)));
    catalog.may_end.store(true, Ordering::Relaxed);
    assert!(is_served && others_wait);
    assert!(costly.iter().all(|group| is_planned_soon(group)));
}
