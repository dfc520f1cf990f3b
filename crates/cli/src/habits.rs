//! Kafka's scripts name a topic with `--topic` and a group with `--group`. Commands that take these as their first argument accept the flags too.

/// A command, and the flag that stands for its first argument.
const FLAGS: [(&[&str], &str); 19] = [
    (&["consume"], "--topic"),
    (&["produce"], "--topic"),
    (&["topic", "create"], "--topic"),
    (&["topic", "describe"], "--topic"),
    (&["topic", "alter"], "--topic"),
    (&["topic", "delete"], "--topic"),
    (&["topic", "restore"], "--topic"),
    (&["records", "delete"], "--topic"),
    (&["partition", "elect"], "--topic"),
    (&["partition", "move"], "--topic"),
    (&["partition", "verify"], "--topic"),
    (&["perf", "produce"], "--topic"),
    (&["perf", "consume"], "--topic"),
    (&["perf", "latency"], "--topic"),
    (&["group", "describe"], "--group"),
    (&["group", "reset"], "--group"),
    (&["group", "reset-offsets"], "--group"),
    (&["group", "delete"], "--group"),
    (&["group", "delete-offsets"], "--group"),
];

/// Rewrites the flags of kcat and rpk, where they would be an error here.
fn from_other_tools(mut words: Vec<&str>) -> Vec<&str> {
    let end = words.iter().position(|it| *it == "--").unwrap_or(words.len());
    for at in (3..end).rev() {
        let ours: &[&str] = match (words[1], words[at - 1], words[at]) {
            ("consume" | "produce", "-t", topic)
                if topic.starts_with(char::is_alphabetic) && topic.parse::<f64>().is_err() =>
            {
                &["--topic", topic]
            }
            ("consume", "-o", "beginning" | "start") => &["--offset", "earliest"],
            ("consume", "-o", "end") => &["--offset", "latest"],
            ("schema", "--schema", file) => &[file],
            _ => continue,
        };
        words.splice(at - 1..=at, ours.iter().copied());
    }
    words
}

/// What to use instead of flags that cannot be combined.
pub(crate) fn tip(error: &clap::Error) -> Option<&'static str> {
    let text = error.to_string();
    (error.kind() == clap::error::ErrorKind::ArgumentConflict
        && text.contains("'--until-end'")
        && text.contains("'--group"))
    .then_some("tip: in a group, --timeout 10s exits once no more records arrive")
}

/// Moves the values of such a flag directly behind the command. `arguments` starts with the program's name.
pub(crate) fn as_positional(arguments: &[String]) -> Vec<&str> {
    let all = from_other_tools(arguments.iter().map(String::as_str).collect());
    let Some((command, flag)) = FLAGS
        .iter()
        .find(|(command, _)| all.get(1..=command.len()) == Some(command))
    else {
        return all;
    };
    let (mut front, mut back) = (all[..=command.len()].to_vec(), Vec::new());
    let mut rest = all[front.len()..].iter().copied().peekable();
    let is_name = |value: &&str| !value.starts_with('-');
    while let Some(word) = rest.next_if(|word| *word != "--") {
        let name = match word.strip_prefix(flag) {
            Some("") => rest.next_if(is_name),
            other => other.and_then(|it| it.strip_prefix('=')).filter(is_name),
        };
        match name {
            Some(name) => front.push(name),
            None => back.push(word),
        }
    }
    front.into_iter().chain(back).chain(rest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_flag_that_stands_for_the_first_argument_is_moved() {
        for (line, expected) in [
            ("g produce file --topic t", "g produce t file"),
            ("g consume -e --topic=a --topic b", "g consume a b -e"),
            ("g group reset --topic t --group g", "g group reset g --topic t"),
            ("g topic delete --topic=--yes t", "g topic delete --topic=--yes t"),
            ("g consume -- --topic t", "g consume -- --topic t"),
            ("g", "g"),
        ] {
            let words = Vec::from_iter(line.split(' ').map(str::to_owned));
            assert_eq!(as_positional(&words).join(" "), expected);
        }
    }
}
