//! System properties that a Kafka deployment passes to its JVM through environment variables.

use crate::settings::Settings;

/// The variables that Kafka's scripts, or the JVM itself, add to its command line. An earlier one overrides a later one.
pub const OPTION_VARIABLES: [&str; 10] = [
    "_JAVA_OPTIONS",
    "EXTRA_ARGS",
    "KAFKA_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_HEAP_OPTS",
    "JDK_JAVA_OPTIONS",
    "JAVA_TOOL_OPTIONS",
];

/// The value of `-Dname=value`, which may be empty.
pub fn property(environment: Settings<'_>, name: &str) -> Option<String> {
    property_with_variable(environment, name).map(|(_, value)| value)
}

/// The variable that sets a [`property`], and the value.
pub fn property_with_variable(environment: Settings<'_>, name: &str) -> Option<(&'static str, String)> {
    let prefix = format!("-D{name}=");
    OPTION_VARIABLES.into_iter().find_map(|variable| {
        let options = environment(variable)?;
        let mut words = split_words(unquoted(options.trim())).into_iter().rev();
        let value = words.find_map(|word| unquoted(word).strip_prefix(&prefix))?;
        Some((variable, unquoted(value).to_owned()))
    })
}

/// Splits at white space, except within a quoted value such as `-Dname="a b"`.
fn split_words(mut options: &str) -> Vec<&str> {
    let quoted_end = |text: &str| {
        let (name, value) = text
            .split_once('=')
            .filter(|it| !it.0.contains(char::is_whitespace))?;
        let quote = value.chars().next().filter(|it| matches!(it, '"' | '\''))?;
        Some(name.len() + 2 + value[1..].find(quote)?)
    };
    let mut words = Vec::new();
    while !options.is_empty() {
        let from = quoted_end(options).unwrap_or(0);
        let end = options[from..]
            .find(char::is_whitespace)
            .map_or(options.len(), |at| from + at);
        words.push(&options[..end]);
        options = options[end..].trim_start();
    }
    words
}

/// Environment files and Compose lists pass on quotes that a shell would remove.
fn unquoted(text: &str) -> &str {
    let inside = |quote| {
        text.strip_prefix(quote)?
            .strip_suffix(quote)
            .filter(|it| !it.contains(quote))
    };
    ['"', '\''].into_iter().find_map(inside).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_definition_on_the_command_line_wins() {
        for (options, expected) in [
            ("-Da=1 -Xmx1g -Da=2 -Dab=3", "2"),
            ("-Da=\"x|y\"", "x|y"),
            ("'-Db=1' '-Da=2'", "2"),
            ("\"-Db=1 -Da=it's\"", "it's"),
            ("-Xmx1g -Da='my files/a' -Db='x -Da=2'", "my files/a"),
            ("-Db='open -Da=1", "1"),
            ("-Da=", ""),
            ("-Db=1", "tool"),
        ] {
            let environment = |name: &str| match name {
                "KAFKA_OPTS" => Some(options.to_owned()),
                "JAVA_TOOL_OPTIONS" => Some("-Da=tool".to_owned()),
                _ => None,
            };
            assert_eq!(
                property(&environment, "a").as_deref(),
                Some(expected),
                "{options}"
            );
        }
    }
}
