//! Aggregations in windows: what Kafka Streams makes of the same records, and what a naive model does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gracchus_streams::{
    BySession, ByWindow, EmitStrategy, GroupedStream, Materialized, Order, Reaction, Record, Resources,
    SessionWindow, SessionWindows, SlidingWindows, StreamsBuilder, Suppressed, Table, TestDriver, TimeWindow,
    TimeWindows, Window, WindowSize, Windowed, WindowedStream,
};
use proptest::prelude::*;

pub(crate) fn ms(millis: i64) -> Duration {
    Duration::from_millis(millis.unsigned_abs())
}

pub(crate) type Grouped = GroupedStream<String, String>;

/// Reads `in`, and writes the table's updates to `out` as text.
pub(crate) fn driver<W: Window>(
    table: impl FnOnce(Grouped) -> Table<Windowed<String, W>, String>,
) -> TestDriver {
    let builder = StreamsBuilder::new();
    let updates = table(builder.stream("in").group_by_key()).to_stream();
    updates.map(|key, value| (key.to_string(), value)).to("out");
    TestDriver::new(&builder.build()).unwrap()
}

pub(crate) fn concat<W: Window>(
    stream: WindowedStream<String, String, W>,
    store: impl Into<Materialized>,
) -> Table<Windowed<String, W>, String> {
    stream.reduce(store, |so_far, value| so_far + &value)
}

fn uncached() -> Materialized {
    Materialized::new("s").without_caching()
}

/// Takes what `out` has, each as `KEY=VALUE@TIME`, and a tombstone as `KEY=-@TIME`.
pub(crate) fn told(driver: &mut TestDriver) -> String {
    let records = driver.receive_records::<String, Option<String>>("out").unwrap();
    let tell = |it: &Record<_, Option<String>>| {
        format!(
            "{}={}@{}",
            it.key,
            it.value.as_deref().unwrap_or("-"),
            it.timestamp
        )
    };
    records.iter().map(tell).collect::<Vec<_>>().join(" ")
}

/// Records, each written as `KEY=VALUE@TIME`.
pub(crate) fn records(text: &str) -> impl Iterator<Item = Record<&str, &str>> {
    text.split(' ').map(|record| {
        let parts: Vec<_> = record.split(['=', '@']).collect();
        Record::new(parts[0], parts[1], parts[2].parse().unwrap())
    })
}

/// Sends records with a commit behind each, and takes what comes of them.
pub(crate) fn after(driver: &mut TestDriver, text: &str) -> String {
    records(text).for_each(|record| driver.send_all("in", [record]).unwrap());
    told(driver)
}

#[test]
fn a_record_is_in_every_hopping_window_that_is_open_and_counted_for_each_that_is_not() {
    let windows = TimeWindows::hopping(ms(10), ms(5)).with_grace(ms(2));
    let mut driver = driver(|grouped| concat(grouped.windowed_by(windows), uncached()));
    assert_eq!(
        after(&mut driver, "A=1@0 A=2@7"),
        "[A@0/10]=1@0 [A@0/10]=12@7 [A@5/15]=2@7"
    );
    assert_eq!(
        after(&mut driver, "B=3@11 A=4@4"),
        "[B@5/15]=3@11 [B@10/20]=3@11 [A@0/10]=124@7"
    );
    assert_eq!(driver.dropped_records(), 0);
    after(&mut driver, "B=5@12");
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "A=6@9 A=7@1"), "[A@5/15]=26@9");
    assert_eq!(driver.dropped_records(), 2);
}

#[test]
fn windows_close_by_the_records_that_reach_them_and_not_by_the_tasks_time() {
    let builder = StreamsBuilder::new();
    let kept = builder
        .stream::<Option<String>, String>("in")
        .filter(|_, value| value != "x");
    let counts = kept
        .group_by_key()
        .windowed_by(TimeWindows::tumbling(ms(10)))
        .count("s");
    counts
        .to_stream()
        .map(|it, count| (it.window.start.to_string(), count.map(|it| it.to_string())))
        .to("out");
    let mut driver = TestDriver::new(&builder.build()).unwrap();
    assert_eq!(after(&mut driver, "A=a@1 A=x@900000"), "0=1@1");
    driver.restart().unwrap();
    driver.send("in", (), "a", 50).unwrap();
    assert_eq!(
        (after(&mut driver, "A=a@2"), driver.dropped_records()),
        ("0=2@2".to_owned(), 1)
    );
}

#[test]
fn results_and_changelogs_have_the_bytes_that_java_gives_them() {
    let builder = StreamsBuilder::new();
    let grouped: Grouped = builder.stream("in").group_by_key();
    grouped
        .windowed_by(TimeWindows::tumbling(ms(256)))
        .count("times")
        .to_stream()
        .to("times");
    grouped
        .windowed_by(SessionWindows::with_gap(ms(5)))
        .count("sessions")
        .to_stream()
        .to("sessions");
    let resources = Resources::default().with(WindowSize(ms(256)));
    let mut driver = TestDriver::with(&builder.build(), resources, Reaction::Fail).unwrap();
    after(&mut driver, "k=a@257 k=a@259");
    let count = |count: u8| Some(vec![0, 0, 0, 0, 0, 0, 0, count]);
    let mut raw = |topic| driver.receive_records::<Vec<u8>, Option<Vec<u8>>>(topic).unwrap();
    let updates = |key: &[u8]| {
        [
            Record::new(key.to_vec(), count(1), 257),
            Record::new(key.to_vec(), count(2), 259),
        ]
    };
    assert_eq!(raw("times"), updates(b"k\0\0\0\0\0\0\x01\0"));
    assert_eq!(
        raw("test-times-changelog"),
        updates(b"k\0\0\0\0\0\0\x01\0\0\0\0\0")
    );
    let (first, merged) = (
        b"k\0\0\0\0\0\0\x01\x01\0\0\0\0\0\0\x01\x01",
        b"k\0\0\0\0\0\0\x01\x03\0\0\0\0\0\0\x01\x01",
    );
    let sessions = [
        (first, count(1), 257),
        (first, None, 257),
        (merged, count(2), 259),
    ];
    let mut sessions = sessions.map(|(key, value, time)| Record::new(key.to_vec(), value, time));
    assert_eq!(raw("sessions"), sessions);
    sessions.swap(1, 2);
    assert_eq!(raw("test-sessions-changelog"), sessions);

    after(&mut driver, "k=a@300");
    let (key, session) = ("k".to_owned(), SessionWindow { start: 300, end: 300 });
    let in_window = Windowed::new(key.clone(), TimeWindow { start: 256, end: 512 });
    assert_eq!(driver.receive("times").unwrap(), [(in_window, 3_i64)]);
    assert_eq!(
        driver.receive("sessions").unwrap(),
        [(Windowed::new(key.clone(), session), 1_i64)]
    );
    assert_eq!(
        driver
            .store::<ByWindow<String, i64>>("times")
            .unwrap()
            .get(&key, 256)
            .unwrap(),
        Some(3)
    );
    assert_eq!(
        driver
            .store::<BySession<String, i64>>("sessions")
            .unwrap()
            .get(&key, session)
            .unwrap(),
        Some(1)
    );
}

#[test]
fn queries_see_closed_windows_for_as_long_as_they_are_kept() {
    let windows = TimeWindows::tumbling(ms(10));
    let mut driver = driver(|grouped| concat(grouped.windowed_by(windows).with_retention(ms(30)), "s"));
    after(&mut driver, "A=1@5 A=2@15 A=3@25 B=4@35");
    let store = driver.store::<ByWindow<String, String>>("s").unwrap();
    let found = store.fetch(&"A".to_owned(), .., Order::Descending).unwrap();
    assert_eq!(
        found.map(|it| it.unwrap().0.to_string()).collect::<Vec<_>>(),
        ["[A@20/30]", "[A@10/20]"]
    );
}

#[test]
fn windows_that_cannot_work_are_refused() {
    let refusal = |windows, retention| {
        let builder = StreamsBuilder::new();
        let grouped: Grouped = builder.stream("in").group_by_key();
        grouped
            .windowed_by::<TimeWindows>(windows)
            .with_retention(ms(retention))
            .count("s");
        TestDriver::new(&builder.build()).err().unwrap().to_string()
    };
    assert!(refusal(TimeWindows::hopping(ms(5), ms(6)), 9).contains("and the window size"));
    assert!(refusal(TimeWindows::tumbling(ms(0)), 9).contains("between 1 ms"));
    assert!(refusal(TimeWindows::tumbling(ms(5)).with_grace(ms(5)), 9).contains("need at least 10"));
}

#[test]
fn sliding_windows_end_at_each_record_and_start_behind_it() {
    let windows = SlidingWindows::of(ms(10)).with_grace(ms(3));
    let mut driver = driver(|grouped| concat(grouped.windowed_by(windows), uncached()));
    assert_eq!(
        after(&mut driver, "A=1@10 A=2@15"),
        "[A@0/10]=1@10 [A@11/21]=2@15 [A@5/15]=12@15"
    );
    assert_eq!(
        after(&mut driver, "A=3@20"),
        "[A@11/21]=23@20 [A@16/26]=3@20 [A@10/20]=123@20"
    );
    assert_eq!(
        after(&mut driver, "A=4@17"),
        "[A@16/26]=34@20 [A@11/21]=234@20 [A@10/20]=1234@20 [A@7/17]=124@17 [A@18/28]=3@20"
    );
    assert_eq!(driver.dropped_records(), 0);
    // The window that ends at the first is closed, and all are that the second could be in.
    assert_eq!(after(&mut driver, "B=5@16 B=6@6"), "");
    assert_eq!(driver.dropped_records(), 2);
}

#[test]
fn a_record_between_two_sessions_merges_them_and_they_get_tombstones() {
    let windows = SessionWindows::with_gap(ms(5)).with_grace(ms(5));
    let mut driver = driver(|grouped| {
        let (add, merge) = (
            |_: &_, value, so_far| format!("{so_far}+{value}"),
            |_: &_, one, other| format!("{one}({other})"),
        );
        grouped
            .windowed_by(windows)
            .aggregate(uncached(), || "0".to_owned(), add, merge)
    });
    assert_eq!(
        after(&mut driver, "A=a@0 A=b@10"),
        "[A@0/0]=0+a@0 [A@10/10]=0+b@10"
    );
    driver.restart().unwrap();
    assert_eq!(
        after(&mut driver, "A=c@5"),
        "[A@0/0]=-@0 [A@10/10]=-@10 [A@0/10]=0(0+a)(0+b)+c@10"
    );
    assert_eq!(
        after(&mut driver, "B=d@30 C=e@20 C=f@20 D=g@19"),
        "[B@30/30]=0+d@30 [C@20/20]=0+e@20 [C@20/20]=0(0+e)+f@20"
    );
    // Too late for a session of its own, and not for one that is open.
    assert_eq!(
        after(&mut driver, "C=h@15"),
        "[C@20/20]=-@20 [C@15/20]=0(0(0+e)+f)+h@20"
    );
    assert_eq!(driver.dropped_records(), 1);
}

#[test]
fn a_cache_forwards_last_updates_and_no_session_that_came_and_went() {
    let mut driver = driver(|grouped| concat(grouped.windowed_by(SessionWindows::with_gap(ms(5))), "s"));
    after(&mut driver, "A=1@0");
    driver
        .send_all("in", records("B=2@1 A=3@2 A=4@3 B=5@1 B=6@900000"))
        .unwrap();
    assert_eq!(
        told(&mut driver),
        "[A@0/0]=-@0 [A@0/3]=134@3 [B@1/1]=25@1 [B@900000/900000]=6@900000"
    );
}

#[test]
fn a_closed_window_is_forwarded_once_however_far_time_jumps() {
    let windows = TimeWindows::tumbling(ms(10)).with_grace(ms(5));
    let mut driver = driver(|grouped| {
        concat(
            grouped.windowed_by(windows).emit(EmitStrategy::OnWindowClose),
            "s",
        )
    });
    assert_eq!(after(&mut driver, "B=1@3 A=2@14 A=3@9 B=4@1"), "");
    assert_eq!(after(&mut driver, "A=5@15"), "[A@0/10]=3@9 [B@0/10]=14@3");
    driver.restart().unwrap();
    assert_eq!(
        after(&mut driver, "A=6@2 C=7@900000 C=8@900001"),
        "[A@10/20]=25@15"
    );
    assert_eq!(driver.receive::<(), ()>("test-s-changelog").unwrap().len(), 7);
}

/// The key, the time, and whether a commit and then a restart follow.
type Event = (u8, i64, bool, bool);
/// The sorted letters of each window, by its text.
type Contents = BTreeMap<String, Vec<u8>>;

/// Records that are at most 12 ms behind the newest, either from 0 or across the end of a segment.
fn events() -> impl Strategy<Value = Vec<Event>> {
    let steps = prop::collection::vec(
        (
            0..2_u8,
            0..5_i64,
            0..=12_i64,
            any::<bool>(),
            prop::bool::weighted(0.2),
        ),
        1..40,
    );
    (prop_oneof![Just(0), Just(59_950)], steps).prop_map(|(mut time, steps)| {
        let event = |(key, step, jitter, commits, restarts)| {
            time += step;
            (key, time + jitter, commits, restarts)
        };
        steps.into_iter().map(event).collect()
    })
}

fn letter(place: usize) -> u8 {
    b'A' + place as u8
}

/// Has every way of forwarding come to the same; those that wait for the close, with one record for each window.
fn agrees<W: Window>(
    windowed: impl Fn(Grouped) -> WindowedStream<String, String, W>,
    events: &[Event],
    wanted: &Contents,
) {
    for way in 0..4 {
        let mut driver = driver(|grouped| match way {
            0 => concat(windowed(grouped), uncached()),
            1 => concat(windowed(grouped), "s"),
            2 => concat(windowed(grouped).emit(EmitStrategy::OnWindowClose), "s"),
            _ => concat(windowed(grouped), "s").suppress("final", Suppressed::until_window_closes()),
        });
        let mut batch = Vec::new();
        for (place, &(key, time, commits, restarts)) in events.iter().enumerate() {
            batch.push(Record::new(key.to_string(), vec![letter(place)], time));
            if commits {
                driver.send_all("in", batch.drain(..)).unwrap();
            }
            if commits && restarts {
                driver.restart().unwrap();
            }
        }
        batch.push(Record::new("end".to_owned(), vec![], 1_000_000));
        driver.send_all("in", batch).unwrap();
        let mut found = Contents::new();
        for (window, letters) in driver.receive::<String, Option<Vec<u8>>>("out").unwrap() {
            assert!(
                way < 2 || (letters.is_some() && !found.contains_key(&window)),
                "{window} in way {way}"
            );
            match letters {
                Some(letters) => found.insert(window, letters),
                None => found.remove(&window),
            };
        }
        found.retain(|window, _| !window.starts_with("[end"));
        found.values_mut().for_each(|letters| letters.sort_unstable());
        assert_eq!(&found, wanted, "in way {way}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn time_windows_have_the_records_that_came_before_they_closed(
        events in events(), (advance, more, grace) in (1..8_i64, 0..9_i64, 0..12_i64),
    ) {
        let (size, mut wanted, mut now) = (advance + more, Contents::new(), 0);
        for (place, &(key, time, ..)) in events.iter().enumerate() {
            now = now.max(time);
            for start in ((time - size + 1).max(0)..=time).filter(|it| it % advance == 0 && it + size + grace > now) {
                wanted.entry(format!("[{key}@{start}/{}]", start + size)).or_default().push(letter(place));
            }
        }
        let windows = TimeWindows::hopping(ms(size), ms(advance)).with_grace(ms(grace));
        agrees(|grouped| grouped.windowed_by(windows), &events, &wanted);
    }

    #[test]
    fn sliding_windows_have_all_records_within_their_grace(events in events(), size in 0..14_i64) {
        let mut wanted = Contents::new();
        for &(key, time, ..) in &events {
            for start in [(time - size).max(0), time + 1] {
                let is_in = |place: &usize| events[*place].0 == key && (start..=start + size).contains(&events[*place].1);
                wanted.insert(format!("[{key}@{start}/{}]", start + size), (0..events.len()).filter(is_in).map(letter).collect());
            }
        }
        wanted.retain(|_, letters| !letters.is_empty());
        agrees(|grouped| grouped.windowed_by(SlidingWindows::of(ms(size)).with_grace(ms(12))), &events, &wanted);
    }

    #[test]
    fn sessions_are_merged_while_they_are_open(events in events(), (gap, grace) in (0..7_i64, 0..12_i64)) {
        let (mut sessions, mut now) = (Vec::<(u8, i64, i64, BTreeSet<u8>)>::new(), 0);
        for (place, &(key, time, ..)) in events.iter().enumerate() {
            now = now.max(time);
            let mut merged = (key, time, time, BTreeSet::from([letter(place)]));
            let is_open = |end| end + gap + grace >= now;
            for other in sessions.extract_if(.., |it| it.0 == key && is_open(it.2) && (it.1 - gap..=it.2 + gap).contains(&time)) {
                merged = (key, merged.1.min(other.1), merged.2.max(other.2), &merged.3 | &other.3);
            }
            sessions.extend(is_open(merged.2).then_some(merged));
        }
        let wanted = sessions.into_iter().map(|(key, start, end, letters)| (format!("[{key}@{start}/{end}]"), Vec::from_iter(letters)));
        let windows = SessionWindows::with_gap(ms(gap)).with_grace(ms(grace));
        agrees(|grouped| grouped.windowed_by(windows), &events, &wanted.collect());
    }
}

#[test]
fn a_changelog_has_a_merged_session_before_it_loses_the_parts() {
    let mut driver = driver(|grouped| concat(grouped.windowed_by(SessionWindows::with_gap(ms(5))), "s"));
    after(&mut driver, "A=1@0 A=2@3");
    let logged = driver
        .receive::<Vec<u8>, Option<String>>("test-s-changelog")
        .unwrap();
    let values: Vec<_> = logged.iter().map(|(_, value)| value.as_deref()).collect();
    assert_eq!(values, [Some("1"), Some("12"), None]);
}
