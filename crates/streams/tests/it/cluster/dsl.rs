//! Joins and windows over several partitions, through a move, a crash and a restart.

use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

use gracchus_streams::{
    EmitStrategy, JoinWindows, Materialized, StreamsBuilder, Suppressed, Table, TimeWindow, TimeWindows,
    Windowed,
};

use super::*;
use crate::windows::ms;

/// What times count from: recent, so that no retention takes a record, and the start of a window.
static EPOCH: LazyLock<i64> = LazyLock::new(|| {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    (now.as_secs() as i64 - 60) * 1000
});

fn at(topic: &str, key: &str, value: &str, time: i64) -> ProducerRecord {
    ProducerRecord {
        timestamp: Some(*EPOCH + time),
        ..record(topic, key, value)
    }
}

fn keys() -> impl Iterator<Item = (usize, String)> + Clone {
    (0..KEYS).map(|number| (number, format!("k{number}")))
}

impl Stage {
    /// Runs one of four lives until `check` returns. The second has no local state and ends in a crash, the third has the
    /// second's, and the fourth that of the first, which is behind.
    fn live(&self, life: usize, topology: &Topology, settings: Settings<'_>, check: impl FnOnce()) {
        let quick = [("session.timeout.ms", "1500"), ("max.poll.interval.ms", "30000")];
        let streams = self.start(["a", "b", "b", "a"][life], topology, &[&quick, settings].concat());
        check();
        if life != 1 {
            streams.close().unwrap();
        }
    }

    /// `out` has these and no others, each once.
    fn assert_out(&self, wanted: &mut [(String, String)]) {
        let mut all = self.read(|all| all.len() >= wanted.len());
        all.sort();
        wanted.sort();
        assert_eq!(all, wanted);
    }
}

fn by_foreign_key(guarantee: (&str, &str)) {
    let (stage, builder) = (Stage::new(&[]), StreamsBuilder::new());
    stage.create("owners", 3);
    let pets: Table<String, String> = builder.table("in", "pets");
    let owners: Table<String, String> = builder.table("owners", "owners");
    let join = |owner, name| format!("{owner} {name}");
    pets.foreign_key_join(&owners, "owned", |_, owner| owner.clone(), join)
        .to_stream()
        .to("out");
    let (mut pets, mut owners) = (BTreeMap::new(), BTreeMap::new());
    for life in 0..4 {
        let change =
            |topic: &str, table: &mut BTreeMap<String, String>, key: String, value: Option<String>| {
                stage.send([ProducerRecord {
                    value: value.clone().map(Into::into),
                    ..record(topic, &key, "")
                }]);
                match value {
                    Some(value) => table.insert(key, value),
                    None => table.remove(&key),
                };
            };
        // Later most pets stay, and hear of their owners only by subscriptions that were restored.
        for (number, pet) in keys().filter(|(number, _)| life == 0 || number % 4 == life) {
            let owner = (life == 0 || number > 4).then(|| format!("o{}", (number + life) % 5));
            change("in", &mut pets, pet, owner);
        }
        for number in 0..5 {
            let name = (number != life).then(|| format!("name{life}"));
            change("owners", &mut owners, format!("o{number}"), name);
        }
        let joined =
            |(pet, owner): (&String, &String)| Some((pet.clone(), format!("{owner} {}", owners.get(owner)?)));
        let wanted: BTreeMap<String, String> = pets.iter().filter_map(joined).collect();
        stage.live(life, &builder.build(), &[guarantee], || {
            stage.read(|all| {
                let mut table: BTreeMap<String, String> = all.iter().cloned().collect();
                table.retain(|_, value| !value.is_empty());
                table == wanted
            });
        });
    }
}

#[test]
fn a_foreign_key_join_answers_to_the_partition_that_asked_exactly_once() {
    by_foreign_key(EXACTLY_ONCE);
}

#[test]
fn a_foreign_key_join_answers_to_the_partition_that_asked_at_least_once() {
    by_foreign_key(AT_LEAST_ONCE);
}

/// Each life closes the window that the last has left open, and leaves one open.
fn final_counts(builder: &StreamsBuilder, counts: &Table<Windowed<String>, i64>, shift: i64) {
    let told = move |key: Windowed<String>, count: Option<i64>| {
        (
            key.key,
            format!("{} {count:?}", key.window.start - *EPOCH - shift),
        )
    };
    counts.to_stream().map(told).to("out");
    let (stage, mut wanted) = (Stage::new(&[]), Vec::new());
    for life in 0..4 {
        let start = life as i64 * 10;
        for time in [start + 8, start + 9, start + 10] {
            stage.send(keys().map(|(_, key)| at("in", &key, "x", time)));
        }
        let count = if life == 0 { 2 } else { 3 };
        wanted.extend(keys().map(|(_, key)| (key, format!("{start} Some({count})"))));
        stage.live(life, &builder.build(), &[EXACTLY_ONCE], || {
            stage.assert_out(&mut wanted)
        });
    }
}

#[test]
fn a_suppressed_window_comes_out_once_with_all_its_records() {
    let builder = StreamsBuilder::new();
    let grouped = builder.stream::<String, String>("in").group_by_key();
    let counts = grouped.windowed_by(TimeWindows::tumbling(ms(10))).count("counts");
    let counts = counts.suppress("final", Suppressed::until_window_closes());
    final_counts(&builder, &counts, 0);
}

#[test]
fn a_closed_window_stays_closed_though_a_processor_dates_records_ahead() {
    let builder = StreamsBuilder::new();
    let ahead = builder.stream("in").process_values(&[], |_| {
        Ok(from_fn(|mut record: Record<String, String>, context| {
            record.timestamp += 1000;
            context.forward(record)
        }))
    });
    let windowed = ahead.group_by_key().windowed_by(TimeWindows::tumbling(ms(10)));
    let counts = windowed.emit(EmitStrategy::OnWindowClose).count("counts");
    final_counts(&builder, &counts, 1000);
}

#[test]
fn an_outer_join_has_each_pair_and_each_record_without_a_partner_once() {
    let (stage, builder) = (Stage::new(&[]), StreamsBuilder::new());
    stage.create("right", PARTITIONS);
    let [left, right] = ["in", "right"].map(|topic| builder.stream::<String, String>(topic));
    let join = |left: Option<&String>, right: Option<&String>| {
        [left, right].map(|it| it.map_or("-", String::as_str)).join(" ")
    };
    left.outer_join(&right, "both", JoinWindows::of(ms(10)), join)
        .to("out");
    let mut wanted = Vec::new();
    stage.send(keys().map(|(_, key)| at("in", &key, "l0", 0)));
    for life in 0..4 {
        // A third of the records that the last life has left waiting get a partner, and a third one that is too late.
        let (start, mut rights) = (life as i64 * 100, Vec::new());
        for (number, key) in keys() {
            let (lag, results) = match (number + life) % 3 {
                0 => (Some(5), vec![format!("l{life} r{life}")]),
                1 => (Some(50), vec![format!("l{life} -"), format!("- r{life}")]),
                _ => (None, vec![format!("l{life} -")]),
            };
            rights.extend(lag.map(|lag| at("right", &key, &format!("r{life}"), start + lag)));
            wanted.extend(results.into_iter().map(|result| (key.clone(), result)));
        }
        rights.sort_by_key(|it| it.timestamp);
        stage.send(rights);
        stage.send(keys().map(|(_, key)| at("in", &key, &format!("l{}", life + 1), start + 100)));
        stage.live(life, &builder.build(), &[EXACTLY_ONCE], || {
            stage.assert_out(&mut wanted)
        });
    }
}

#[test]
fn a_stream_with_new_keys_goes_to_where_the_results_of_windows_are() {
    let (stage, builder) = (Stage::new(&[]), StreamsBuilder::new());
    stage.create("notes", 1);
    let uncached = |name| Materialized::new(name).without_caching();
    let grouped = builder.stream::<String, String>("in").group_by_key();
    let windowed = grouped.windowed_by(TimeWindows::tumbling(ms(10)));
    let counts = windowed.count(uncached("counts")).to_stream();
    let (start, end) = (*EPOCH, *EPOCH + 10);
    let notes = builder
        .stream::<String, String>("notes")
        .select_key(move |key, _| Windowed::new(key.clone(), TimeWindow { start, end }));
    let joined = notes.join(&counts, "joined", JoinWindows::of(ms(10)), |_, _| "joined");
    let both = notes.group_by_key().cogroup(|_, _, count: i64| count + 1);
    let both = both.cogroup(&counts.group_by_key(), |_, _, count| count + 1);
    let both = both.aggregate(uncached("both"), || 0).to_stream();
    let both = both.filter(|_, count| *count == Some(2)).map_values(|_| "both");
    joined.merge(&both).map(|key, how| (key.key, how)).to("out");
    stage.send(keys().flat_map(|(_, key)| ["in", "notes"].map(|topic| at(topic, &key, "x", 0))));
    let wanted = keys().flat_map(|(_, key)| ["joined", "both"].map(|how| (key.clone(), how.to_owned())));
    stage.live(0, &builder.build(), &[EXACTLY_ONCE], || {
        stage.assert_out(&mut wanted.collect::<Vec<_>>())
    });
}

#[test]
fn no_changelog_says_that_an_update_has_left_which_was_not_written() {
    // The broker refuses the output, or the changelog of the next store.
    for is_stored in [false, true] {
        let stage = Stage::new(&[("message.max.bytes", "5000")]);
        let topology = |times: usize| {
            let builder = StreamsBuilder::new();
            let table: Table<String, String> = builder.table("in", "table");
            let mut table = table
                .suppress("wait", Suppressed::until_time_limit(ms(10)))
                .map_values(move |value| value.repeat(times));
            if is_stored {
                table = table.materialize("grown").map_values(|_| "small".to_owned());
            }
            table.to_stream().to("out");
            builder.build()
        };
        let send = |key, time| {
            stage.send([ProducerRecord {
                partition: Some(0),
                ..at("in", key, "x", time)
            }]);
        };
        let streams = stage.start("a", &topology(10_000), &[]);
        send("first", 0);
        eventually("it is committed", || {
            let committed = stage.runtime.block_on(stage.client.committed_offsets("app"));
            committed.is_ok_and(|all| all.values().any(|it| it.offset == 1))
        });
        send("second", 10);
        assert!(failing::failure(&streams).contains("MESSAGE_TOO_LARGE"));
        send("third", 20);
        let streams = stage.start("a", &topology(1), &[]);
        let all = stage.read(|all| all.iter().any(|(key, _)| key == "second"));
        assert_eq!(all[0].0, "first");
        if is_stored {
            let mut grown = streams.store::<KeyValue<String, String>>("grown").unwrap();
            streams.wait_until_running(PATIENCE).unwrap();
            assert_eq!(grown.get(&"first".to_owned()).unwrap().as_deref(), Some("x"));
        }
    }
}
