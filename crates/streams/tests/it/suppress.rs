//! Tables whose updates wait. That final results are right in every kind of window is among the tests of windows.

use gracchus_streams::{
    Reaction, Record, RecordHeader, Resources, StreamsBuilder, Suppressed, Table, TestDriver, TimeWindows,
    Windowed,
};

use crate::windows::{after, concat, driver, ms, told};

fn suppressing(suppressed: Suppressed<String>) -> TestDriver {
    let builder = StreamsBuilder::new();
    let table: Table<String, String> = builder.table("in", "table").suppress("wait", suppressed);
    table.to_stream().to("out");
    builder
        .stream::<String, String>("ask")
        .join_table(&table, "asked", |_, value| value)
        .to("out");
    TestDriver::with(&builder.build(), Resources::default(), Reaction::Skip).unwrap()
}

#[test]
fn a_key_waits_from_its_first_update_and_across_restarts() {
    let mut driver = suppressing(Suppressed::until_time_limit(ms(10)));
    assert_eq!(after(&mut driver, "A=1@0 B=2@3 A=3@9"), "");
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "A=4@10 A=5@11"), "A=4@10");
    driver.send("in", "B", (), 12).unwrap();
    assert_eq!(after(&mut driver, "C=6@13"), "B=-@12");
    driver.restart().unwrap();
    assert_eq!(after(&mut driver, "D=7@1"), "D=7@1");
}

#[test]
fn joins_see_what_was_forwarded() {
    let mut driver = suppressing(Suppressed::until_time_limit(ms(10)));
    after(&mut driver, "A=1@0 C=0@0 B=2@10 A=3@11 A=4@12");
    for key in ["A", "B", "C"] {
        driver.send("ask", key, "?", 12).unwrap();
    }
    assert_eq!(told(&mut driver), "A=1@12 C=0@12");
}

#[test]
fn a_full_buffer_forwards_the_oldest_early() {
    let waiting = || Suppressed::until_time_limit(ms(1000));
    for suppressed in [waiting().with_max_records(2), waiting().with_max_bytes(2 * 19)] {
        let mut driver = suppressing(suppressed);
        assert_eq!(after(&mut driver, "B=1@2 A=2@1 A=3@5"), "");
        driver.restart().unwrap();
        assert_eq!(after(&mut driver, "C=4@6 D=5@7"), "A=3@5 B=1@2");
    }
}

#[test]
fn a_full_buffer_that_may_not_ends_the_application_though_it_skips_bad_records() {
    let mut driver = suppressing(
        Suppressed::until_time_limit(ms(10))
            .with_max_records(1)
            .shut_down_when_full(),
    );
    assert_eq!(after(&mut driver, "A=1@0 B=2@10"), "A=1@0");
    let error = driver.send("in", "C", "3", 11).unwrap_err().to_string();
    assert!(error.contains("is full (2 records"), "{error}");
}

#[test]
fn a_final_result_keeps_its_window_and_its_headers() {
    let windows = TimeWindows::tumbling(ms(10)).with_grace(ms(2));
    let mut driver = driver(|grouped| {
        let table = concat(grouped.windowed_by(windows), "s").filter(|_, value| value != "xx");
        table.suppress("final", Suppressed::until_window_closes())
    });
    assert_eq!(after(&mut driver, "A=1@0 X=x@1 X=x@2 B=2@11"), "");
    let header = |value| RecordHeader {
        key: "h".into(),
        value,
    };
    let mut record = Record::new("A", "3", 4);
    record.headers = [header(None), header(Some("v".into()))].into_iter().collect();
    driver.send_all("in", [record.clone()]).unwrap();
    driver.restart().unwrap();
    driver.send("in", "B", "4", 12).unwrap();
    let wanted = record.map(|_, _| ("[A@0/10]".to_owned(), "13".to_owned()));
    assert_eq!(driver.receive_records("out").unwrap(), [wanted]);
}

#[test]
fn only_a_windowed_aggregation_can_be_waited_for() {
    let builder = StreamsBuilder::new();
    builder
        .table::<Windowed<String>, String>("in", "table")
        .suppress("final", Suppressed::until_window_closes());
    let error = TestDriver::new(&builder.build()).err().unwrap().to_string();
    assert!(
        error.contains("does not follow a windowed aggregation"),
        "{error}"
    );
}
