//! Patterns mean what they mean to Java and to RE2/J.

use text::regex::{java, re2};

#[test]
fn each_dialect_has_its_own_meaning() {
    let (yes, no, invalid) = (Some(true), Some(false), None);
    for (pattern, text, in_java, in_re2) in [
        (r"\w+", "é", no, no),
        (r"(?U)\w+", "é", yes, no),
        (r"\p{Alnum}+", "a1", yes, invalid),
        (r"\p{Alpha}", "é", no, invalid),
        (r"\p{IsAlphabetic}\p{javaLowerCase}", "éa", yes, invalid),
        (r"\pL\P{Ll}", "éA", yes, yes),
        (r"(?i)é", "É", no, yes),
        (r"(?iu)é", "É", yes, invalid),
        (r"(?i)[^a]", "A", no, no),
        (r"((?i)a)b", "AB", no, no),
        (r"[a-z&&[^x]]+", "abc", yes, no),
        (r"[[:alpha:]]", "b", no, yes),
        (r"[_[]", "[", invalid, yes),
        (r"[]a][\w-.][--.][a~~b]", "]-.~", yes, yes),
        (r"a{x}", "a{x}", invalid, yes),
        (r"a{,2}", "a{,2}", invalid, yes),
        (r"a{2,1}", "a", invalid, invalid),
        (r"\Qa.\w\E\<\_\>", r"a.\w<_>", yes, yes),
        (r"\101", "A", invalid, yes),
        (r"\0101\x41\x{41}", "AAA", yes, no),
        (r"(?x) a b # comment", "ab", yes, invalid),
        (r"(?!b)(.)\1(?<=a)\Z", "aa", yes, invalid),
        (r"\h\R", " \r\n", yes, invalid),
        (r".", "\r", no, yes),
        (r"a)(b", "ab", invalid, invalid),
        (r"((?i)?u)", "", invalid, invalid),
    ] {
        let matches = [java, re2].map(|compile| compile(pattern).ok().map(|it| it.matches(text).unwrap()));
        assert_eq!(matches, [in_java, in_re2], "{pattern}");
    }
}

#[test]
fn a_repeated_group_is_backtracked_into() {
    for (pattern, text) in [
        (r"(?:(?:http|https)?:\d+)(?<!0)", "https:1"),
        (r"((?:a+?)?b+)(?=b)b", "aabb"),
        (r"c?(?:(?:a{1,2}b??)*)c(?!b)c?", "abaac"),
        (r"((?:a|ab){1,2}[)+]c+)\1", "ab)cab)c"),
    ] {
        assert_eq!(java(pattern).unwrap().matches(text), Ok(true), "{pattern}");
    }
    assert_eq!(java("((?:a|ab)?+c+)(?!x)").unwrap().matches("abc"), Ok(false));
}

#[test]
fn java_folds_only_ascii_unless_asked() {
    assert_eq!(java("(?i)kafka").unwrap().matches("\u{212a}afka"), Ok(false));
}

#[test]
fn replacing_and_splitting_find_the_empty_matches_of_java() {
    assert_eq!(
        java("(.*)").unwrap().replace("é", "${1}@", usize::MAX).unwrap(),
        "é@@"
    );
    assert_eq!(java("(.*)").unwrap().replace("é", "${1}@", 1).unwrap(), "é@");
    assert_eq!(java(r"\|").unwrap().split("|a||b||").unwrap(), ["", "a", "", "b"]);
    assert_eq!(java("|").unwrap().split("aé").unwrap(), ["a", "é"]);
    assert_eq!(java(",").unwrap().split("").unwrap(), [""]);
}

#[test]
fn a_costly_pattern_is_refused_with_its_limit() {
    for pattern in [
        r"\pL".repeat(20_000),
        format!("[{}]", r"\pN".repeat(300)),
        "[".repeat(60_000),
        format!("[{}]", "a".repeat(600)),
    ] {
        assert!(
            java(&pattern).unwrap_err().to_string().contains("the limit of"),
            "{pattern:.9}"
        );
    }
}

#[test]
fn repetitions_count_towards_the_limit_in_every_construct() {
    for pattern in [
        "(?<=a|b{600000})x".to_owned(),
        "(?<=a|(b{1000}){1,600})x".to_owned(),
        "(?:()(?=a)){999999999}".to_owned(),
        "(?:()(?=a)){999999999,}".to_owned(),
        "(?=a{50000})".repeat(10),
        (0..1000).map(|number| format!("(?>a+{number})")).collect(),
        r"(a{9999})(\1{9999})(\2{9999})(\3{9999})\4{9999}".to_owned(),
        r"(a|a)*(?:()(?=a?)){30000}\1b".to_owned(),
        r"(a|a)*(?:(?:\b){40}){40}b".to_owned(),
        r"(a|a)*()\2{0,100000}+\1b".to_owned(),
        "()".repeat(120) + "b+|a{200000}",
        "(?s)(?<=.{1,100000})x".to_owned(),
        format!("{}a{}", "(?<=".repeat(12), "b?)".repeat(12)),
        format!("{}(?=a){}", "(".repeat(9), "){4000000000}".repeat(9)),
    ] {
        let error = java(&pattern).map(drop).unwrap_err().to_string();
        assert!(error.contains("the limit of 1 MiB"), "{pattern}: {error}");
    }
    for pattern in [
        r"\p{L}{1,128}",
        ".{0,4096}",
        "(?<=CN=.{0,255})a*",
        "a{100000}",
        "(?<=a+(?<!b))c",
        r"(\p{L}{1,64})(.)\2{100}\1",
        "(?=a)(a?){60}",
        "([^,]*,?){64}",
        r"(?:(?:[a-z]*-?){2}\.){1,127}",
        r"(b)(?<=(?=\1).)",
        "(a?){0,1000}",
        "(a?b){1000}",
    ] {
        assert!(java(pattern).is_ok(), "{pattern}");
    }
}

#[test]
fn groups_keep_their_numbers() {
    let pattern = java(r"^CN=(\w)+ ?(\w)+,OU=(.*)$").unwrap();
    assert_eq!(pattern.replace("CN=ab cd,OU=ops", "${3}", 1).unwrap(), "ops");
}

#[test]
fn a_back_reference_follows_its_group() {
    for pattern in [r"(\2|a)(b)", r"(a\1?)", r"(a)\2"] {
        let error = java(pattern).map(drop).unwrap_err().to_string();
        assert_eq!(error, "a back reference must follow its group", "{pattern}");
    }
}

#[test]
fn a_look_behind_has_no_back_reference_as_in_java() {
    for pattern in [
        r"(b)(?<=\1{1,4})x",
        r"(?<!(?:\1|c){1,4})(b)",
        r"(?<n>b)(?<=\k<n>)",
    ] {
        let error = java(pattern).map(drop).unwrap_err().to_string();
        assert_eq!(
            error, "a look-behind cannot contain a back reference",
            "{pattern}"
        );
    }
    assert_eq!(java(r"(?<=^)(b)(?=\1).").unwrap().matches("bb"), Ok(true));
}
