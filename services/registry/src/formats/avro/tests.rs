//! Avro's texts, refusals, verdicts and bounds.

use schemas::SchemaType::Avro;

use crate::formats::Parsed;
use crate::formats::tests::{assert_refused, assert_verdicts, parsed, resolved, with_stack};

/// Spells out `R(name: fields)`, `E(name: symbols)` and so on, which keeps a table's lines short.
fn spelled(table: &str) -> String {
    [
        ("R(", "{'type':'record','name':"),
        ("E(", "{'type':'enum','name':"),
        ("X(", "{'type':'fixed','name':"),
        ("F(", "{'name':"),
        (" fields ", ",'fields':"),
        (" symbols ", ",'symbols':"),
        (" size ", ",'size':"),
        (" alias ", ",'aliases':"),
        (": ", ",'type':"),
        (" = ", ",'default':"),
        (")", "}"),
    ]
    .iter()
    .fold(table.to_owned(), |text, (short, long)| text.replace(short, long))
}

#[test]
fn the_canonical_text_is_javas() {
    for (text, canonical) in [
        ("/* a */ { 'type' :'int' } // b", "'int'"),
        (
            "{'z':1.50,'type':'long','a':1e10,'doc':'x','b':'\\u001f\\/é'}",
            "{'type':'long','z':1.5,'a':1.0E10,'b':'\\u001F/é'}",
        ),
        (
            "{'aliases':['a.G','b.H'],'p':1,'size':2,'doc':'d','name':'a.F','type':'fixed'}",
            "{'type':'fixed','name':'F','namespace':'a','doc':'d','size':2,'p':1,'aliases':['G','b.H']}",
        ),
        (
            "R('a.R' fields [{'p':1,'aliases':['g'],'order':'IGNORE','default':'NaN','type':'double','name':'f'}])",
            "R('R','namespace':'a' fields [F('f': 'double' = 'NaN','order':'ignore' alias ['g'],'p':1)])",
        ),
        (
            "R('a.R' fields [F('e': E('E','namespace':'' symbols [])),F('f': ['E','a.R',X('a.X' size 1)])])",
            "R('R','namespace':'a' fields [F('e': E('E','namespace':'' symbols [])),F('f': ['E','R',X('X' size 1)])])",
        ),
    ] {
        let canonical = spelled(canonical).replace('\'', "\"");
        assert_eq!(parsed(Avro, &spelled(text)).canonical(), canonical);
        assert_eq!(parsed(Avro, &canonical).canonical(), canonical);
    }
}

#[test]
fn normalizing_sorts_properties_and_aliases() {
    let text = "X('X','doc':'' size 9,'z':{'b':1,'a':2},'scale':2,'a':0,'precision':4,'logicalType':'decimal' alias ['B','A'])";
    let sorted = "X('X' size 9,'logicalType':'decimal','precision':4,'scale':2,'a':0,'z':{'a':2,'b':1} alias ['A','B'])";
    assert_eq!(
        parsed(Avro, &spelled(text)).normalized(),
        spelled(sorted).replace('\'', "\"")
    );
}

#[test]
fn references_are_named_unless_they_are_resolved() {
    let (inner, outer) = (
        spelled("X('a.X' size 1)"),
        spelled("R('a.R' fields [F('x': 'X')])"),
    );
    let imports = [("a.X", &*inner), ("again", &*inner), ("a.R", &*outer)];
    let schema = Parsed::new(&resolved(Avro, "['a.R', 'a.X']", &imports)).unwrap();
    assert_eq!(schema.canonical(), r#"["a.R","a.X"]"#);
    let whole = spelled("[R('R','namespace':'a' fields [F('x': X('X' size 1))]),'a.X']");
    assert_eq!(schema.formatted("resolved"), whole.replace('\'', "\""));
    assert!(schema.cannot_read(&parsed(Avro, &whole)).is_empty());
    assert!(
        !schema
            .cannot_read(&parsed(Avro, &whole.replace(":1", ":2")))
            .is_empty()
    );
}

#[test]
fn what_java_refuses_is_refused() {
    let table = "
        'Missing' => not defined
        7 => a type must be
        {'type':{'type':'int'}} => must be a string
        {'type':'array'} => \"items\" is missing
        ['int','int'] => twice
        ['int',['long']] => cannot contain
        X('X' size -1) => 0 or more
        X('int' size 1) => primitive
        X('a-b.X' size 1) => invalid name
        [X('X' size 1),X('X' size 2)] => defined twice
        E('E' symbols ['A','A']) => twice
        E('E' symbols ['1']) => invalid name
        E('E' symbols ['A'] = 'B') => not one of its symbols
        R('R') => needs \"fields\"
        R('R' fields [F('a': 'int'),F('a': 'int')]) => twice
        R('R' fields [F('a': 'int','order':'up')]) => order
        R('R' fields [F('a': 'int' = 2147483648)]) => invalid default
        R('R' fields [F('a': 'string' = null)]) => invalid default
        R('R' fields [F('a': ['null','int'] = 'x')]) => invalid default
        R('R' fields [F('a': R('S' fields [F('b': 'int')]) = {})]) => invalid default";
    assert_refused(Avro, &spelled(table));
}

#[test]
fn a_stored_schema_may_have_bad_names_and_defaults() {
    let schema = resolved(
        Avro,
        &spelled("R('a-b.R' fields [F('a-b': 'string' = null)])"),
        &[],
    );
    assert!(Parsed::new(&schema).is_err() && Parsed::stored(&schema).is_ok());
}

#[test]
fn readers_resolve_writers_as_the_specification_says() {
    let table = "
        'double' <- ['int','long','float'] => ok
        'bytes' <- 'string' => ok
        'int' <- 'long' => TYPE_MISMATCH /
        'int' <- ['null','int'] => TYPE_MISMATCH /
        ['null','long'] <- 'int' => ok
        ['null','int'] <- ['int','string'] => MISSING_UNION_BRANCH /1
        {'type':'map','values':'int'} <- {'type':'map','values':'long'} => TYPE_MISMATCH /values
        X('X' size 1) <- X('X' size 2) => FIXED_SIZE_MISMATCH /size
        X('a.X' size 1) <- X('b.X' size 1) => ok
        X('X' size 1) <- X('aX' size 1) => NAME_MISMATCH /name
        ['null',X('a.Y' size 1 alias ['X'])] <- X('a.X' size 1) => ok
        X('a.Y' size 1 alias ['X']) <- X('b.X' size 1) => NAME_MISMATCH /name
        E('E' symbols ['A']) <- E('E' symbols ['A','B'] = 'A') => MISSING_ENUM_SYMBOLS /symbols
        E('E' symbols ['A'] = 'A') <- E('E' symbols ['A','B']) => ok
        R('R' fields [F('a': ['int','null'] = null)]) <- R('R' fields [F('b': 'int')]) => ok
        R('R' fields [F('a': 'int')]) <- R('R' fields []) => READER_FIELD_MISSING_DEFAULT_VALUE /fields/0
        R('R' fields [F('a': 'long' alias ['b'])]) <- R('R' fields [F('b': 'int')]) => ok
        R('R' fields [F('a': 'int' alias ['b'])]) <- R('R' fields [F('a': 'int'),F('b': 'int')]) => NAME_MISMATCH /fields/0
        R('R' fields [F('n': ['null','R'])]) <- R('R' fields [F('n': ['null','R']),F('v': 'int')]) => ok
        R('R' fields [F('n': 'R'),F('v': 'int')]) <- R('R' fields [F('n': 'R'),F('v': 'long')]) => TYPE_MISMATCH /fields/1/type";
    assert_verdicts(Avro, &spelled(table));
}

#[test]
fn what_was_concluded_from_a_wrong_assumption_is_forgotten() {
    // While `A` is tried, `B` seems to fit. `A` does not, but another branch reads it.
    let a = "R('A' fields [F('b': R('B' fields [F('a': 'A')])),F('v': TYPE)])";
    let reader =
        format!("R('R' fields [F('x': [{a},R('z.A' fields [])]),F('y': 'B')])").replace("TYPE", "'int'");
    let writer = format!("R('R' fields [F('x': {a}),F('y': 'B')])").replace("TYPE", "'long'");
    let table = format!("{reader} <- {writer} => TYPE_MISMATCH /fields/1/type/fields/0/type/fields/1/type");
    assert_verdicts(Avro, &spelled(&table));
}

/// Records of which each holds the one before twice.
fn doubling(count: usize, first: &str, default: &str) -> Vec<String> {
    let record = |n: usize| {
        format!(
            "R('R{n}' fields [F('a': 'R{m}'{default}),F('b': 'R{m}'{default})])",
            m = n - 1
        )
    };
    let first = format!("R('R0' fields [F('v': '{first}' = 1)])");
    [first]
        .into_iter()
        .chain((1..count).map(record))
        .map(|text| spelled(&text))
        .collect()
}

#[test]
fn types_that_double_or_never_end_are_done_with_quickly() {
    with_stack(|| {
        let union = |count, first, default| format!("[{}]", doubling(count, first, default).join(","));
        let (ints, longs) = (
            parsed(Avro, &union(200, "int", "")),
            parsed(Avro, &union(200, "long", "")),
        );
        assert!(longs.cannot_read(&ints).is_empty());
        assert_eq!(ints.cannot_read(&longs).len(), 50);

        assert_refused(Avro, &format!("{} => too large", union(60, "int", " = {}")));
        assert_refused(Avro, &spelled("R('R' fields [F('a': 'R' = {})]) => recursive"));

        let chain = union(2000, "int", "");
        let deep = Parsed::new(&resolved(Avro, "'R1999'", &[("chain", &chain)]));
        assert!(deep.err().unwrap().contains("too deeply"));
        let holder = |name| {
            format!(
                "{{'type':'record','name':'H','fields':[{{'name':'{name}','type':{chain},'default':{{}}}},{{'name':'last','type':'R1999'}}]}}"
            )
        };
        let faults = parsed(Avro, &holder("a")).cannot_read(&parsed(Avro, &holder("b")));
        assert!(faults[0].contains("TOO_COMPLEX"), "{faults:?}");
    });
}
