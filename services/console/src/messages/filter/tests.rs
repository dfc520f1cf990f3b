//! Expressions against one record.

use serde_json::json;

use super::super::record::{Header, Part, Record};
use super::evaluation::passes;
use super::program::Program;

fn outcome(expression: &str) -> Result<bool, String> {
    let text = |text: &str| {
        Some(Part {
            text: text.to_owned(),
            ..Part::default()
        })
    };
    let fields = json!({
        "id": 9_007_199_254_740_993_u64, "quoted": "12", "price": 2.5, "name": "Ada", "long": "a".repeat(20_000),
        "items": [{"n": 1}, {"n": 2}, {}], "many": (0..2000).collect::<Vec<_>>(), "inner": "{\"a\": 1}",
    });
    let record = Record {
        partition: 3,
        offset: 7,
        timestamp: 1_800_000_000_000,
        key: text("k-1"),
        value: Some(Part {
            text: fields.to_string(),
            fields: Some(fields),
            ..Part::default()
        }),
        headers: vec![Header {
            name: "trace-id".to_owned(),
            value: text("abc"),
        }],
    };
    let expression = expression.to_owned();
    let thread = std::thread::Builder::new().stack_size(16 << 20);
    thread
        .spawn(move || passes(&Program::new(&expression)?, &record))
        .unwrap()
        .join()
        .unwrap()
}

#[test]
fn expressions_mean_what_they_mean_in_cel() {
    for expression in [
        "value.id == 9007199254740993 && value.id != 9007199254740992 && value.quoted > 9",
        "value.price * 2 == 5 && -value.price < 0 && offset % 4 == partition && 7 / 2 == 3",
        "key.startsWith('k') && key.matches('^k-\\\\d+$') && value.name.lowerAscii() in ['ada', 'bob']",
        "headers['trace-id'] == 'abc' && 'trace-id' in headers && headers.exists(name, name.endsWith('id'))",
        "has(value.name) && !has(value.nothing) && (value.nothing > 1 || true) && !(false && value.nothing)",
        "value.items.exists(it, it.n == 2) && !value.items.all(it, it.n == 1) && value.items[1].n == 2",
        "value.many.filter(n, n % 2 == 0).map(n, n + 1).size() == 1000 && value.many.exists_one(n, n == 5)",
        "timestamp > timestamp('2027-01-15T09:00:00Z') - duration('1h30m') && timestamp.getFullYear() == 2027",
        "timestamp('2024-02-01T00:00:00Z').getDayOfYear() == 31 && timestamp.getHours('-02:30') == 5",
        "timestamp('2024-02-01T00:00:07.250Z').getMilliseconds() == 250",
        "json(value.inner).a == 1 && type(value.name) == string && {'a': [1]}.a == [1.0] && int('4') == 4",
        "(offset > 9 ? 'x' : 'y') + 'z' == 'yz' && 'a,b'.split(',')[1] == 'b' && size('ä') == 1",
    ] {
        assert_eq!(outcome(expression), Ok(true), "{expression}");
        assert_eq!(outcome(&format!("!({expression})")), Ok(false), "{expression}");
    }
    assert_eq!(
        outcome("value.nothing == 1"),
        Err("no such field `nothing`".to_owned())
    );
    assert!(outcome("1 / 0 == 1").is_err() && outcome("offset").is_err());
}

#[test]
fn a_mistake_is_told_with_its_place() {
    for (expression, wanted) in [
        ("offset > > 1", "line 1, column 10: "),
        (
            "offset > 1 &&\n  valeu.a",
            "line 2, column 3: unknown variable `valeu`",
        ),
        ("key.shout()", "unknown function `shout`"),
        ("key.matches('(')", "invalid pattern"),
        ("key.matches(key)", "requires a string literal"),
    ] {
        let told = outcome(expression).unwrap_err();
        assert!(
            told.starts_with("line ") && told.contains(wanted),
            "{expression}: {told}"
        );
    }
}

#[test]
fn no_expression_takes_much_stack_time_or_memory() {
    let doubled = |first: &str| format!("[{first}]{}.size() > 0", ".map(a, a + a + a + a)".repeat(25));
    for (expression, wanted) in [
        (
            format!("{}1{}", "(".repeat(1000), ")".repeat(1000)),
            "nesting exceeds",
        ),
        ("[')))',".repeat(200), "nesting exceeds"),
        (format!("r'\\'+{}", "(".repeat(2000)), "brackets"),
        (format!("r'\\'+{}", "(".repeat(127)), "line 1"),
        (format!("{}true", "!".repeat(2000)), "nesting exceeds"),
        (format!("{}1", "true?1:".repeat(120)), "line 1"),
        (format!("1{}", "+1".repeat(1000)), "line 1"),
        (format!("value{}", ".a".repeat(1000)), "line 1"),
        ("key.matches('((a{100}){100}){100}')".to_owned(), "too large"),
        ("value.long.matches('(a?){1000}b')".to_owned(), "too many steps"),
        (
            "value.many.all(a, value.many.all(b, value.many.all(c, true))) || true".to_owned(),
            "too many steps",
        ),
        (
            "value.long.replace('a', value.long) == ''".to_owned(),
            "too many steps",
        ),
        (doubled("'aaaaaaaa'"), "too many steps"),
        (
            format!("key.matches(r'(?i){}')", r"[\w\W]".repeat(100)),
            "classes",
        ),
        (doubled("[1, 2]"), "too many steps"),
    ] {
        let told = outcome(&expression).unwrap_err();
        assert!(told.contains(wanted), "{expression:.60}: {told:.200}");
    }
}
