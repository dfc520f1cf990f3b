//! The engine as its starter sees it: a query goes in, records are asked for, rows come out.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

/// 2026-01-01T00:00:00Z.
const NEW_YEAR: i64 = 1_767_225_600_000;

#[derive(Debug, Default)]
struct Outcome {
    columns: Value,
    rows: Vec<Value>,
    longest_line: usize,
    opened: Vec<Value>,
    warnings: Vec<Value>,
    /// Without one, and without the word that it is done, the engine has died.
    error: Option<String>,
    is_done: bool,
}

fn records(topic: &str) -> Option<Vec<Value>> {
    let order = |at: i64| {
        let amount = if at == 9 { json!("none") } else { json!(at * 10) };
        let value = json!({"amount": amount, "userId": at % 2, "items": [{"sku": format!("s{at}")}]});
        json!([at % 3, at, NEW_YEAR + at * 1000, format!("k{at}"), value, {"trace-id": format!("t{at}")}])
    };
    match topic {
        "orders" => Some((0..10).map(order).collect()),
        "shop.Users" => Some(vec![json!([0, 0, NEW_YEAR, 1, {"name": "Josef"}, {}])]),
        "odd" => Some(
            [json!([1]), json!({"a": 1}), json!(true)]
                .map(|it| json!([0, 0, 0, null, it, {}]))
                .into(),
        ),
        "empty" | "range" => Some(Vec::new()),
        _ => None,
    }
}

fn run(sql: &str) -> Outcome {
    let mut engine = Command::new(env!("CARGO_BIN_EXE_gracchus-sql"));
    let mut engine = engine
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("it is built");
    let mut input = engine.stdin.take().expect("piped");
    let mut tell = |line: Value| writeln!(input, "{line}").expect("it waits for this");
    tell(json!({"sql": sql, "memory_bytes": 32 << 20}));
    let (mut outcome, mut scans) = (Outcome::default(), HashMap::new());
    for line in BufReader::new(engine.stdout.take().expect("piped")).lines() {
        let line = line.expect("text");
        outcome.longest_line = outcome.longest_line.max(line.len());
        let said: Value = serde_json::from_str(&line).expect("JSON");
        outcome.is_done = said == "done";
        let Some((word, what)) = said.as_object().and_then(|it| it.iter().next()) else {
            continue;
        };
        let text = |value: &Value| value.as_str().expect("text").to_owned();
        match word.as_str() {
            "sample" => tell(match records(&text(what)) {
                Some(all) => json!({"records": all[..all.len().min(3)]}),
                None => json!({"error": "there is no such topic"}),
            }),
            "open" => {
                scans.insert(
                    what["scan"].clone(),
                    records(&text(&what["topic"])).expect("sampled"),
                );
                outcome.opened.push(what.clone());
            }
            "next" => {
                let left = scans.get_mut(what).expect("opened");
                tell(json!({"records": left.drain(..left.len().min(4)).collect::<Vec<_>>()}));
            }
            "rows" => outcome
                .rows
                .extend(what.as_array().expect("rows").iter().cloned()),
            "columns" => outcome.columns = what.clone(),
            "warning" => outcome.warnings.push(what.clone()),
            "error" => outcome.error = Some(text(what)),
            _ => {}
        }
    }
    engine.wait().expect("it was started");
    outcome
}

#[track_caller]
fn rows(sql: &str) -> Value {
    let outcome = run(sql);
    assert!(outcome.is_done, "{sql}: {outcome:?}");
    Value::Array(outcome.rows)
}

#[test]
fn fields_of_keys_values_and_headers_are_columns() {
    let sql = "select offset, key, value.amount, value.items[1]['sku'], headers['trace-id'], timestamp from orders \
               where value.userId = 1 and value.amount > 50";
    assert_eq!(
        rows(sql),
        json!([[7, "k7", 70, "s7", "t7", "2026-01-01T00:00:07Z"]])
    );
    assert_eq!(rows("select count(*) from empty"), json!([[0]]));
    assert_eq!(rows("select count(*) from range"), json!([[0]]));
    assert_eq!(rows("select count(*) from range(5)"), json!([[5]]));
    assert_eq!(rows("describe orders")[0], json!(["partition", "Int32", "NO"]));
}

#[test]
fn topics_are_joined_and_grouped() {
    let sql = "select u.value.name, sum(o.value.amount) from orders o join \"shop.Users\" u on o.value.userId = u.key \
               group by 1";
    assert_eq!(rows(sql), json!([["Josef", 160]]));
}

#[test]
fn a_value_of_another_type_is_null_with_a_warning_and_can_be_read_as_text() {
    let outcome = run("select value.amount, json_get(value_text, 'amount') from orders where offset = 9");
    assert_eq!(outcome.rows, [json!([null, "none"])]);
    assert_eq!(outcome.warnings.len(), 1);
}

#[test]
fn partitions_offsets_and_times_are_pushed_down() {
    let outcome = run(
        "select count(*) from orders where partition in (0, 1) and 2 < offset \
         and timestamp between '2026-01-01T00:00:01Z' and '2026-01-01T00:00:06Z'",
    );
    assert_eq!(outcome.rows, [json!([3])], "{outcome:?}");
    let part = json!({
        "partitions": [0, 1],
        "offsets": {"from": 2, "to": null},
        "times": {"from": NEW_YEAR + 1000, "to": NEW_YEAR + 6000},
    });
    assert_eq!(
        (&outcome.opened[0]["part"], &outcome.opened[0]["contents"]),
        (&part, &json!(false))
    );
    let lately = run("select key from orders where timestamp > now() - interval '1 hour'");
    assert!(lately.opened[0]["part"]["times"]["from"].is_i64(), "{lately:?}");
    let either = run("select key from orders where partition = 0 or offset = 1");
    assert_eq!(either.opened[0]["part"]["partitions"], Value::Null);
}

#[test]
fn nothing_but_topics_can_be_read_and_nothing_written() {
    let folder = env!("CARGO_TARGET_TMPDIR");
    for sql in [
        "create external table t stored as csv location '/etc/passwd'",
        "select * from '/etc/passwd'",
        &format!("copy (select 1) to '{folder}/out.csv'"),
        &format!("explain analyze copy (select 1) to '{folder}/out.csv'"),
        "insert into orders (partition) values (1)",
        "set datafusion.runtime.memory_limit = '100G'",
        "select 1; select 2",
        "select * from shop.Users",
    ] {
        assert!(run(sql).error.is_some(), "{sql}");
    }
    assert!(!std::path::Path::new(folder).join("out.csv").exists());
}

#[test]
fn memory_is_bounded_also_where_no_operator_counts_it() {
    let sorted = run("select * from range(20000000) order by 1 desc");
    assert!(sorted.error.is_some_and(|error| error.contains("emory")));
    assert!(!run("select length(repeat(key, 100000000)) from orders").is_done);
}

#[test]
fn columns_are_named_as_they_were_asked_for() {
    let outcome = run("select partition, offset, value.items[1]['sku'], headers['none'] from orders limit 1");
    assert_eq!(
        outcome.columns,
        json!(["partition", "offset", "value.items[1].sku", "headers.none"]),
        "{outcome:?}"
    );
    assert_eq!(outcome.rows, [json!([0, 0, "s0", null])]);
}

#[test]
fn odd_records_leave_the_others_their_fields() {
    assert_eq!(rows("select value.a from odd"), json!([[null], [1], [null]]));
}

#[test]
fn large_rows_come_a_few_at_a_time_and_a_long_sum_is_added() {
    let outcome = run("select repeat(key, 200000) from orders");
    assert_eq!(outcome.rows.len(), 10);
    assert!(outcome.longest_line < 1 << 20, "{}", outcome.longest_line);
    assert_eq!(
        rows(&format!("select 0{} as sum", "+1".repeat(1000))),
        json!([[1000]])
    );
}
