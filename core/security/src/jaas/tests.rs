//! Entries and files as people write them, and as nobody should.

use super::*;

#[test]
fn an_entry_has_its_module_and_options_however_they_are_quoted() {
    let text = r#"a.b.Module$1 REQUIRED // a remark
        username=alice /* another; */ password = "p\"a\\s;s\101\tü" 'user_x@y'='it"s' useKeyTab=true empty="";"#;
    let entry = Entry::parse(text).unwrap();
    assert_eq!(entry.module, "a.b.Module$1");
    let options: Vec<_> = entry.options().collect();
    let expected = [
        ("empty", ""),
        ("password", "p\"a\\s;sA\tü"),
        ("useKeyTab", "true"),
        ("user_x@y", "it\"s"),
        ("username", "alice"),
    ];
    assert_eq!(options, expected);
    assert_eq!(entry.option("nothing"), None);
    assert_eq!(Entry::parse(entry.to_text().expose()).unwrap(), entry);
}

#[test]
fn a_mistake_is_told_by_its_place_and_with_no_word_of_the_text() {
    for (text, told) in [
        ("", "expected a login module name at line 1, column 1"),
        ("m hunter2;", "expected `required` at line 1, column 3"),
        ("m required hunter2;", "expected `=` at line 1, column 19"),
        ("m required\n a=;", "expected a quoted value at line 2, column 4"),
        (
            "m required a=\"hunter2;",
            "expected a closing quote at line 1, column 14",
        ),
        (
            "m required a=hunter2",
            "expected an option or `;` at line 1, column 21",
        ),
        (
            "m required; n required;",
            "expected the end of the text after one login module at line 1, column 13",
        ),
    ] {
        assert_eq!(Entry::parse(text).unwrap_err().to_string(), told);
    }
    let entry = Entry::parse("m required password=hunter2;").unwrap();
    assert!(!format!("{entry:?}").contains("hunter2"));
}

#[test]
fn a_file_has_sections_of_several_entries_and_is_no_file_wherever_it_is_cut() {
    let text = "KafkaServer {\n a required x=\"ü\\1\";\n b optional;\n};\ninside.KafkaServer { };";
    let sections = Sections::parse(text).unwrap();
    let modules = sections.section("KafkaServer").unwrap().iter();
    assert_eq!(
        modules.map(|entry| &*entry.module).collect::<Vec<_>>(),
        ["a", "b"]
    );
    assert_eq!(sections.section("inside.KafkaServer"), Some(&[][..]));
    assert_eq!(sections.section("KafkaClient"), None);
    for (at, _) in text.char_indices().skip(1) {
        let cut = &text[..at];
        assert_eq!(
            Sections::parse(cut).is_ok(),
            cut.trim_end().ends_with("};"),
            "{cut}"
        );
    }
    assert!(Sections::parse("A { }; A { };").is_err());
}

#[test]
fn cve_2023_25194_a_module_is_a_word_and_nothing_is_expanded() {
    let text = r#"com.sun.security.auth.module.JndiLoginModule required user.provider.url="${user.home}";"#;
    let entry = Entry::parse(text).unwrap();
    assert_eq!(entry.option("user.provider.url"), Some("${user.home}"));
}
