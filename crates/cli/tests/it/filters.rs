//! `gracchus consume` says when its filter does not apply to the data.

use crate::gracchus::Dev;
use crate::saved_files::{assert_says, call, with_file};

/// The arguments, the exit code, a part of the message, and the number of records.
const FILTERS: &[(&str, i32, &str, usize)] = &[
    ("json --where total>390", 0, "", 1),
    ("json --where total!=1", 0, "", 2),
    ("json --where value.total==400&&key=='b'", 0, "", 1),
    ("json --where has(value.status) --where total=19.9", 0, "", 1),
    (
        "json --where value.status=='PAID'",
        0,
        "failed on 1 record: no such field `status`",
        1,
    ),
    (
        "json --where value.totl>1",
        1,
        "failed on 2 records: no such field `totl`",
        0,
    ),
    ("json --where value.total>", 2, "line 1, column 13", 0),
    (
        "json --where value.status==PAID",
        2,
        "column 15: unknown variable `PAID`",
        0,
    ),
    ("json --where total=>390", 1, "never matches `>390`", 0),
    ("json --where total=400&&status=PAID", 1, "read as one value", 0),
    ("json --where status:PAID", 1, "accepts PATH, PATH=TEXT", 0),
    ("json --where value.status=PAID", 1, "write `status=PAID`", 0),
    ("json --where key=b", 1, "use --key", 0),
    ("json --where totl=1", 1, "fields include status, total", 0),
    (
        "json --where error",
        0,
        "field `error` not found in any record",
        0,
    ),
    ("json --where status=PAID --key b", 0, "0 of 2 records matched", 0),
    ("json --where total=19.90 --where status=paid -i", 0, "", 1),
    (
        "avro --where method=CARD",
        1,
        "not JSON; the data looks encoded",
        0,
    ),
    ("avro --key p-4", 1, "key is binary", 0),
    ("avro --key ~p-4", 0, "", 1),
    (
        "mixed --where a=1",
        0,
        "skipped 1 record whose value is not JSON",
        1,
    ),
    ("mixed --where g=1", 1, "`g` is an array", 0),
    ("mixed --key a", 0, "null key", 0),
];

#[test]
fn an_empty_result_names_its_cause() {
    let dev = Dev::start();
    let orders = "a:{\"total\":19.90,\"status\":\"PAID\"}\nb:{\"total\":400}\n";
    with_file(&dev, "produce json FILE -K :", orders).ok();
    with_file(
        &dev,
        "produce avro FILE -K :",
        "\0\0\0\0\x01\x06p-4:\0\0\0\0\x02\x08CARD",
    )
    .ok();
    with_file(&dev, "produce mixed FILE", "{\"a\":1,\"g\":[1]}\ntext\n").ok();
    for &(filter, code, message, records) in FILTERS {
        let done = call(&dev, &format!("consume -e {filter}"));
        assert_says(&done, code, message);
        assert!(
            done.out.lines().count() == records && !done.err.contains("no records"),
            "{filter}: {done:?}"
        );
    }
}
