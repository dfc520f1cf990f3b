//! A result that was held back and cannot be processed is left out alone: no other, and not the record that lets it go.

use gracchus_streams::{
    Clock, Context, EmitStrategy, JoinWindows, Processor, Punctuation, Reaction, Record, Resources, Result,
    Stream, StreamsBuilder, StreamsError, Suppressed, TestDriver, TimeWindows, from_fn,
};

use crate::windows::{concat, ms, records, told};

type Texts = Stream<String, String>;

/// What comes out of `hold` for some records with one commit behind them, where the key `B` fails behind it.
fn without_b(hold: impl Fn(&StreamsBuilder, Texts) -> Stream<String, Option<String>>, sent: &str) -> String {
    let builder = StreamsBuilder::new();
    let checked = hold(&builder, builder.stream("in")).process_values(&[], |_| {
        Ok(from_fn(
            |record: Record<String, Option<String>>, context| match &*record.key {
                "B" => Err(StreamsError::application("not that one")),
                _ => context.forward(record),
            },
        ))
    });
    checked.to("out");
    let driver = |reaction| TestDriver::with(&builder.build(), Resources::default(), reaction).unwrap();
    let error = driver(Reaction::Fail).send_all("in", records(sent)).unwrap_err();
    assert!(error.to_string().contains("not that one"), "{error}");
    let mut driver = driver(Reaction::DeadLetter("dead".to_owned()));
    driver.send_all("in", records(sent)).unwrap();
    let letters = driver.receive::<String, String>("dead").unwrap();
    assert_eq!(letters, [("B".to_owned(), "2".to_owned())]);
    assert_eq!(driver.dropped_records(), 1);
    told(&mut driver)
}

#[test]
fn in_the_cache_of_a_table() {
    let hold = |_: &_, stream: Texts| stream.to_table("t").to_stream();
    assert_eq!(without_b(hold, "A=1@0 B=2@1 C=3@2"), "A=1@0 C=3@2");
}

#[test]
fn in_a_suppression() {
    let hold = |_: &_, stream: Texts| {
        let waiting = Suppressed::until_time_limit(ms(10));
        stream.to_table("t").suppress("wait", waiting).to_stream()
    };
    assert_eq!(without_b(hold, "A=1@0 B=2@1 C=3@2 D=4@20"), "A=1@0 C=3@2");
}

#[test]
fn in_windows() {
    for (strategy, last) in [
        (EmitStrategy::OnWindowUpdate, " D=4@10 E=5@20"),
        (EmitStrategy::OnWindowClose, " D=4@10"),
    ] {
        let hold = |_: &_, stream: Texts| {
            let windowed = stream.group_by_key().windowed_by(TimeWindows::tumbling(ms(10)));
            let updates = concat(windowed.emit(strategy), "s").to_stream();
            updates.select_key(|key, _| key.key.clone())
        };
        let told = without_b(hold, "A=1@0 B=2@1 C=3@2 D=4@10 E=5@20");
        assert_eq!(told, format!("A=1@0 C=3@2{last}"));
    }
}

#[test]
fn in_a_join_of_streams() {
    let hold = |builder: &StreamsBuilder, stream: Texts| {
        let other: Texts = builder.stream("other");
        stream.left_join(&other, "j", JoinWindows::of(ms(5)), |it, _| Some(it.clone()))
    };
    let told = without_b(hold, "A=1@0 B=2@1 C=3@2 D=4@10 E=5@20");
    assert_eq!(told, "A=1@0 C=3@2 D=4@10");
}

struct FailingLater;

impl Processor<String, String> for FailingLater {
    type Key = String;
    type Value = String;

    fn process(
        &mut self,
        record: Record<String, String>,
        context: &mut Context<'_, String, String>,
    ) -> Result {
        context.forward(record)
    }

    fn punctuate(&mut self, _: Punctuation, _: &mut Context<'_, String, String>) -> Result {
        Err(StreamsError::application("not now"))
    }
}

#[test]
fn a_punctuation_that_fails_is_skipped_like_a_record() {
    let builder = StreamsBuilder::new();
    let stream = builder.stream("in").process_values(&[], |setup| {
        setup.schedule(ms(10), Clock::StreamTime);
        Ok(FailingLater)
    });
    stream.to("out");
    let driver = |reaction| TestDriver::with(&builder.build(), Resources::default(), reaction).unwrap();
    driver(Reaction::Fail).send("in", "A", "1", 0).unwrap_err();
    let mut driver = driver(Reaction::Skip);
    driver.send_all("in", records("A=1@0 B=2@1")).unwrap();
    assert_eq!(told(&mut driver), "A=1@0 B=2@1");
}
