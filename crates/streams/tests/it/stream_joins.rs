//! Joins of two streams: what Kafka Streams makes of the same records, and what a naive model does.

use gracchus_streams::{JoinWindows, Record, Stream, StreamsBuilder, TestDriver};
use proptest::prelude::*;

use crate::windows::{ms, records, told};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Inner,
    Left,
    Outer,
}

/// The key, the value and the timestamp of a changelog's record.
type Logged<'a> = (&'a [u8], Option<&'a [u8]>, i64);
type Texts = Stream<Option<String>, Option<String>>;

fn both(left: Option<&Option<String>>, right: Option<&Option<String>>) -> String {
    [left, right]
        .map(|side| side.and_then(Option::as_deref).unwrap_or("_"))
        .concat()
}

fn joining(kind: Kind, windows: JoinWindows) -> TestDriver {
    let builder = StreamsBuilder::new();
    let (left, right): (Texts, Texts) = (builder.stream("left"), builder.stream("right"));
    let joined = match kind {
        Kind::Inner => left.join(&right, "j", windows, |left, right| both(Some(left), Some(right))),
        Kind::Left => left.left_join(&right, "j", windows, |left, right| both(Some(left), right)),
        Kind::Outer => left.outer_join(&right, "j", windows, both),
    };
    joined
        .map(|key, value| (key.unwrap_or_default(), value))
        .to("out");
    TestDriver::new(&builder.build()).unwrap()
}

/// Sends the records with capitals for values to the left, and the others to the right.
fn after(driver: &mut TestDriver, text: &str) -> String {
    for record in records(text) {
        let topic = if record.value < "a" { "left" } else { "right" };
        driver.send_all(topic, [record]).unwrap();
    }
    told(driver)
}

#[test]
fn the_example_of_kafkas_guide_has_its_results() {
    let inner = "k=Aa@4 k=Ba@5 k=Ab@6 k=Bb@6 k=Ca@9 k=Cb@9 k=Ac@10 k=Bc@10 k=Cc@10 k=Ad@14 k=Bd@14 k=Cd@14 k=Da@15 k=Db@15 k=Dc@15 k=Dd@15";
    for (kind, more) in [
        (Kind::Inner, ""),
        (Kind::Left, " k=E_@40 k=F_@60"),
        (Kind::Outer, " k=E_@40 k=F_@60 k=_f@80"),
    ] {
        let mut driver = joining(kind, JoinWindows::of(ms(15)).with_grace(ms(5)));
        let said = after(
            &mut driver,
            "k=A@3 k=a@4 k=B@5 k=b@6 k=C@9 k=c@10 k=d@14 k=D@15 k=E@40 k=F@60 k=f@80 k=G@101",
        );
        assert_eq!(said, format!("{inner}{more}"));
    }
}

#[test]
fn a_record_waits_for_a_partner_until_its_window_has_closed_across_restarts() {
    let mut driver = joining(
        Kind::Outer,
        JoinWindows::of(ms(10)).before(ms(2)).with_grace(ms(5)),
    );
    assert_eq!(after(&mut driver, "1=A@0 1=B@0 2=a@1 3=C@2 9=Z@8"), "");
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "9=z@9"), "2=_a@1 9=Zz@9");
    // Behind the end of its window, and within the grace.
    assert_eq!(
        after(&mut driver, "8=Y@15 4=D@3 4=d@12 3=c@12"),
        "4=Dd@12 3=Cc@12"
    );
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "8=y@16"), "1=A_@0 1=B_@0 8=Yy@16");
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "5=E@0"), "5=E_@0");
}

#[test]
fn nulls_are_left_out_but_for_a_key_on_an_outer_side() {
    let mut driver = joining(Kind::Left, JoinWindows::of(ms(10)));
    driver.send("right", (), "a", 1).unwrap();
    driver.send("left", (), "A", 2).unwrap();
    driver.send("left", "k", (), 3).unwrap();
    assert_eq!(
        (after(&mut driver, "k=b@4 x=c@99"), driver.dropped_records()),
        ("=A_@2".to_owned(), 2)
    );
    assert_eq!(
        (after(&mut driver, "k=d@5"), driver.dropped_records()),
        (String::new(), 3)
    );
}

#[test]
fn changelogs_have_javas_names_and_bytes() {
    let mut driver = joining(Kind::Left, JoinWindows::of(ms(10)));
    after(&mut driver, "k=A@258");
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "k=BB@258 k=a@259"), "k=Aa@259 k=BBa@259");
    let mut logged = |store: &str, wanted: &[Logged<'_>]| {
        let found =
            driver.receive_records::<Vec<u8>, Option<Vec<u8>>>(&format!("test-j-{store}-store-changelog"));
        let wanted = wanted
            .iter()
            .map(|it| Record::new(it.0.to_vec(), it.1.map(<[u8]>::to_vec), it.2));
        assert_eq!(found.unwrap(), wanted.collect::<Vec<_>>());
    };
    logged(
        "this-join",
        &[
            (b"k\0\0\0\0\0\0\x01\x02\0\0\0\x01", Some(b"A"), 258),
            (b"k\0\0\0\0\0\0\x01\x02\0\0\0\x02", Some(b"BB"), 258),
        ],
    );
    logged(
        "outer-other-join",
        &[(b"k\0\0\0\0\0\0\x01\x03\0\0\0\x01", Some(b"a"), 259)],
    );
    let key = b"\0\0\0\0\0\0\x01\x02\x01k";
    let (one, two) = (
        b"\x01\0\0\0\x01\0\0\0\x02\x01A",
        b"\x01\0\0\0\x02\0\0\0\x02\x01A\0\0\0\x03\x01BB",
    );
    logged(
        "left-shared-join",
        &[(key, Some(one), 258), (key, Some(two), 258), (key, None, 258)],
    );
}

#[test]
fn a_rekeyed_stream_is_repartitioned_and_can_be_joined_with_itself() {
    let builder = StreamsBuilder::new();
    let stream = builder
        .stream::<String, String>("left")
        .map(|_, value| ("k".to_owned(), value));
    stream
        .join(&stream, "j", JoinWindows::of(ms(0)), |left, right| {
            format!("{left}{right}")
        })
        .to("out");
    let mut driver = TestDriver::new(&builder.build()).unwrap();
    assert_eq!(
        after(&mut driver, "1=A@1 2=B@1 3=C@2"),
        "k=AA@1 k=BA@1 k=AB@1 k=BB@1 k=CC@2"
    );
    for topic in ["test-j-left-repartition", "test-j-right-repartition"] {
        assert_eq!(driver.receive::<(), ()>(topic).unwrap().len(), 3);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    #[test]
    fn records_within_their_grace_meet_all_partners_and_no_more(
        kind in prop::sample::select(&[Kind::Inner, Kind::Left, Kind::Outer][..]),
        (before, later, grace, start) in (0..9_i64, 0..9_i64, 0..9_i64, prop_oneof![Just(0), Just(59_960)]),
        steps in prop::collection::vec((any::<bool>(), 0..3_u8, 0..4_i64, 0..9_i64, prop::bool::weighted(0.1)), 1..50),
    ) {
        let mut driver = joining(kind, JoinWindows::of(ms(before)).after(ms(later)).with_grace(ms(grace)));
        let (mut base, mut now, mut wanted) = (start, 0, Vec::new());
        // The side, the key, the time, the value, and whether it is done with.
        let mut all: Vec<(bool, u8, i64, String, bool)> = Vec::new();
        let end = (true, 9, 900_000, 0, false);
        for (place, (is_left, key, step, jitter, restarts)) in steps.into_iter().chain([end]).enumerate() {
            base += step;
            let (time, value) = (base + jitter.min(grace), format!("<{place}>"));
            now = now.max(time);
            let mut is_matched = false;
            for (other_is_left, other_key, other_time, other, is_done) in &mut all {
                let (distance, wait) = if *other_is_left { (time - *other_time, later) } else { (*other_time - time, before) };
                if *other_is_left != is_left && *other_key == key && (-before..=later).contains(&distance) {
                    let pair = if is_left { format!("{value}{other}") } else { format!("{other}{value}") };
                    wanted.push(format!("{key}={pair}@{}", time.max(*other_time)));
                    (*is_done, is_matched) = (true, true);
                } else if *other_time + wait + grace < now && !std::mem::replace(is_done, true) {
                    match (kind, *other_is_left) {
                        (Kind::Left | Kind::Outer, true) => wanted.push(format!("{other_key}={other}_@{other_time}")),
                        (Kind::Outer, false) => wanted.push(format!("{other_key}=_{other}@{other_time}")),
                        _ => {}
                    }
                }
            }
            driver.send(if is_left { "left" } else { "right" }, key.to_string(), &value, time).unwrap();
            all.push((is_left, key, time, value, is_matched));
            let said = told(&mut driver);
            let mut found: Vec<_> = said.split_whitespace().collect();
            found.sort_unstable();
            wanted.sort_unstable();
            prop_assert_eq!(found, std::mem::take(&mut wanted));
            if restarts {
                driver.restart().unwrap();
            }
        }
    }
}
