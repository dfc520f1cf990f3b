//! Joins and aggregations of tables against maps, whichever stores cache and wherever commits fall.

use std::collections::BTreeMap;

use gracchus_streams::{Context, Materialized, Record, StreamsBuilder, Table, from_fn};
use proptest::collection::vec;
use proptest::prelude::*;

use super::driver;

type Entries = BTreeMap<i64, i64>;

const JOINS: [&str; 6] = ["inner", "left", "outer", "foreign", "foreign-left", "own"];

fn pair(left: Option<i64>, right: Option<i64>) -> i64 {
    left.map_or(0, |it| it + 1) * 10 + right.map_or(0, |it| it + 1)
}

fn foreign_key(value: i64) -> Option<i64> {
    (value < 5).then_some(value % 3)
}

/// Both tables come from one topic, so that one commit has updates of both: keys from 10 are the right one's.
fn build(builder: &StreamsBuilder, caches: u32) {
    let mut bits = (0..).map(|place| caches >> place & 1);
    let mut store = |name: &str| match bits.next() {
        Some(1) => Materialized::new(name),
        _ => Materialized::new(name).without_caching(),
    };
    let all = builder.stream::<i64, Option<i64>>("in");
    let mut half = |name, keys: std::ops::Range<i64>| -> Table<i64, i64> {
        // The driver has one partition, so keys may change without a repartition.
        let step = |record: Record<i64, Option<i64>>, context: &mut Context<'_, _, _>| {
            context.forward(record.map(|key, value| (key % 10, value)))
        };
        all.filter(move |key, _| keys.contains(key))
            .process_values(&[], move |_| Ok(from_fn(step)))
            .to_table_with_tombstones(store(name))
    };
    let (left, right) = (half("l", 0..10), half("r", 10..20).filter(|_, value| *value != 0));
    let (both, one) = (
        |left, right| pair(Some(left), Some(right)),
        |left, right| pair(Some(left), right),
    );
    let select = |_: &i64, value: &i64| foreign_key(*value);
    let joins = [
        left.join(&right, store("inner"), both),
        left.left_join(&right, store("left"), one),
        left.outer_join(&right, store("outer"), pair),
        left.foreign_key_join(&right, store("foreign"), select, both),
        left.foreign_key_left_join(&right, store("foreign-left"), select, one),
        left.foreign_key_join(&left, store("own"), select, both),
    ];
    for (name, join) in JOINS.into_iter().zip(joins) {
        join.to_stream().to(name);
        let (grouped, name) = (
            join.group_by(|_, value| (value % 3, value)),
            format!("{name}-sums"),
        );
        let sums = grouped.reduce(store(&name), |sum, new| sum + new, |sum, old| sum - old);
        sums.filter(|_, sum| *sum != 0).to_stream().to(name);
    }
}

fn expected(name: &str, all: &Entries) -> Entries {
    let left = |key: i64| all.get(&key).copied();
    let right = |key: i64| left(key + 10).filter(|value| *value != 0);
    let joined = |key| {
        let foreign = left(key).and_then(foreign_key);
        Some(match name {
            "inner" => pair(Some(left(key)?), Some(right(key)?)),
            "left" => pair(Some(left(key)?), right(key)),
            "outer" => left(key).or(right(key)).map(|_| pair(left(key), right(key)))?,
            "foreign" => pair(left(key), Some(right(foreign?)?)),
            "foreign-left" => pair(Some(left(key)?), foreign.and_then(right)),
            _ => pair(left(key), Some(left(foreign?)?)),
        })
    };
    (0..10).filter_map(|key| Some((key, joined(key)?))).collect()
}

fn apply(entries: &mut Entries, updates: impl IntoIterator<Item = (i64, Option<i64>)>) {
    for (key, value) in updates {
        match value {
            Some(value) => entries.insert(key, value),
            None => entries.remove(&key),
        };
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn after_each_commit_joins_and_their_sums_are_those_of_the_tables(
        caches: u32,
        commits in vec(vec((prop_oneof![0..3_i64, 10..13_i64], prop::option::weighted(0.6, 0..6_i64)), 1..8), 1..10),
    ) {
        let mut driver = driver(|builder| build(builder, caches));
        let (mut all, mut seen) = (Entries::new(), BTreeMap::<String, Entries>::new());
        for updates in commits {
            driver.send_all("in", updates.iter().map(|(key, value)| Record::new(key, value, 0))).unwrap();
            apply(&mut all, updates);
            for name in JOINS {
                let (joined, mut sums) = (expected(name, &all), Entries::new());
                for value in joined.values() {
                    *sums.entry(value % 3).or_default() += value;
                }
                for (topic, expected) in [(name.to_owned(), joined), (format!("{name}-sums"), sums)] {
                    let seen = seen.entry(topic.clone()).or_default();
                    apply(seen, driver.receive(&topic).unwrap());
                    prop_assert_eq!(&*seen, &expected, "{}", topic);
                }
            }
        }
    }
}
