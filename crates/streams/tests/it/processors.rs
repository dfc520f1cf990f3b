//! The processor API under the test driver.

use std::time::Duration;

use gracchus_streams::{
    Clock, Context, KeyValue, KeyValueStore, Order, Processor, Punctuation, Reaction, Record, Resources,
    Result, Sink, Source, StreamsError, TestDriver, Topology, from_fn,
};

/// Sums by key, and says all sums when it is time.
struct Sums(KeyValueStore<String, i64>);

impl Processor<String, i64> for Sums {
    type Key = String;
    type Value = i64;

    fn process(&mut self, record: Record<String, i64>, _: &mut Context<'_, String, i64>) -> Result {
        if record.value < 0 {
            return Err(StreamsError::application("it is negative"));
        }
        let sum = self.0.get(&record.key)?.unwrap_or(0) + record.value;
        self.0.put(&record.key, &sum, record.timestamp).map(drop)
    }

    fn punctuate(&mut self, due: Punctuation, context: &mut Context<'_, String, i64>) -> Result {
        for entry in self.0.range(.., Order::Ascending)? {
            let (key, sum) = entry?;
            context.forward(Record::new(key, sum.value, due.timestamp))?;
        }
        Ok(())
    }
}

fn summing(clock: Clock) -> Topology {
    let mut topology = Topology::new();
    let numbers = topology.add_source::<(), i64>("numbers", Source::topic("in"));
    let keyed = topology.add_processor("parity", &[numbers], &[], |_| {
        Ok(from_fn(|record: Record<(), i64>, context| {
            let parity = |number: i64| if number % 2 == 0 { "even" } else { "odd" };
            context.forward(record.map(|(), number| (parity(number).to_owned(), number)))
        }))
    });
    let by_parity = topology.add_repartition_topic("by-parity", None);
    topology.add_sink("out-by-parity", &[keyed], Sink::topic(by_parity.clone()));
    let keyed = topology.add_source::<String, i64>("in-by-parity", Source::topic(by_parity));
    let store = topology.add_store("sums", KeyValue::new());
    let sums = topology.add_processor("sum", &[keyed], &[store.id()], move |setup| {
        setup.schedule(Duration::from_millis(10), clock);
        Ok(Sums(setup.store(&store)?))
    });
    topology.add_sink("report", &[sums], Sink::topic("out"));
    topology
}

fn received(driver: &mut TestDriver, topic: &str) -> Vec<String> {
    let records = driver.receive_records::<String, i64>(topic).unwrap();
    records
        .iter()
        .map(|it| format!("{} {} @{}", it.key, it.value, it.timestamp))
        .collect()
}

#[test]
fn stream_time_calls_once_an_interval_and_leaves_out_those_it_missed() {
    let mut driver = TestDriver::new(&summing(Clock::StreamTime)).unwrap();
    for time in [3, 9, 10, 47, 49, 50] {
        driver.send("in", (), 2_i64, time).unwrap();
    }
    let said = received(&mut driver, "out");
    assert_eq!(said, ["even 2 @3", "even 6 @10", "even 8 @47", "even 12 @50"]);
}

#[test]
fn the_wall_clock_calls_without_records_and_a_store_outlives_its_processor() {
    let mut driver = TestDriver::new(&summing(Clock::WallClock)).unwrap();
    let numbers = [1_i64, 2, 3].map(|number| Record::new((), number, number));
    driver.send_all("in", numbers).unwrap();
    assert_eq!(
        received(&mut driver, "test-sums-changelog"),
        ["even 2 @2", "odd 4 @3"]
    );
    driver.restart().unwrap();
    driver.advance_wall_clock(Duration::from_millis(9)).unwrap();
    assert!(received(&mut driver, "out").is_empty());
    driver.advance_wall_clock(Duration::from_millis(1)).unwrap();
    assert_eq!(received(&mut driver, "out"), ["even 2 @10", "odd 4 @10"]);
}

#[test]
fn a_bad_record_ends_the_application_or_becomes_a_dead_letter() {
    let topology = summing(Clock::WallClock);
    let error = TestDriver::new(&topology)
        .unwrap()
        .send("in", (), "text", 1)
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "failed to process the record at offset 0 of in-0: cannot deserialize a value of topic `in`: got 4 \
         bytes, expected 8 for `i64`"
    );
    let reaction = Reaction::DeadLetter("dead".to_owned());
    let mut driver = TestDriver::with(&topology, Resources::default(), reaction).unwrap();
    driver.send("in", (), "text", 1).unwrap();
    driver.send("in", (), -1_i64, 2).unwrap();
    driver.send("in", (), 5_i64, 3).unwrap();
    let letters = driver.receive_records::<(), Vec<u8>>("dead").unwrap();
    assert_eq!((letters.len(), &letters[0].value[..]), (2, &b"text"[..]));
    assert_eq!(
        letters[1].headers.iter().next().unwrap().value.unwrap(),
        "it is negative"
    );
    let mut sums = driver.store::<KeyValue<String, i64>>("sums").unwrap();
    assert_eq!(
        (sums.get(&"odd".to_owned()).unwrap(), driver.dropped_records()),
        (Some(5), 2)
    );
}

#[test]
fn a_topology_is_described_as_java_does_and_drawn() {
    let topology = summing(Clock::WallClock);
    let text = topology.describe().unwrap();
    let second = "   Sub-topology: 1
    Source: in-by-parity (topics: [by-parity-repartition])
      --> sum
    Processor: sum (stores: [sums])
      --> report
      <-- in-by-parity
    Sink: report (topic: out)
      <-- sum
";
    assert!(text.ends_with(second), "{text}");
    let picture = topology.picture().unwrap();
    for line in [
        "  t1[/\"by-parity-repartition\"/]",
        "  n2 --> t1",
        "  t1 --> n3",
        "  n4 -.- s0",
    ] {
        assert!(picture.lines().any(|it| it == line), "{line} in {picture}");
    }
}

#[test]
fn mistakes_are_told_before_anything_runs() {
    let refusal = |change: fn(&mut Topology)| {
        let mut topology = summing(Clock::WallClock);
        change(&mut topology);
        TestDriver::new(&topology).err().unwrap().to_string()
    };
    let twice = refusal(|it| _ = it.add_source::<(), ()>("again", Source::topic("in")));
    assert!(
        twice.starts_with("topic `in` is registered by more than one source"),
        "{twice}"
    );
    let named = refusal(|it| _ = it.add_store("sums", KeyValue::<i64, i64>::new()));
    assert!(named.starts_with("two stores are named `sums`"), "{named}");
    let illegal = refusal(|it| _ = it.add_store("a b", KeyValue::<i64, i64>::new()));
    assert!(
        illegal.starts_with("invalid topic name `test-a b-changelog`"),
        "{illegal}"
    );
    let unconnected = refusal(|topology| {
        let store = topology.store::<KeyValue<String, i64>>("sums").unwrap();
        let other = topology.add_source::<String, i64>("other", Source::topic("other"));
        topology.add_processor("stranger", &[other], &[], move |setup| {
            Ok(Sums(setup.store(&store)?))
        });
    });
    assert!(
        unconnected.contains("not connected to processor `stranger`"),
        "{unconnected}"
    );
}
