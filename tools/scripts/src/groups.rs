//! `kafka-groups`: groups of every kind in one list.

use client::ListedGroup;
use gracchus_terminal::output;

use super::admin::ask;
use super::columns::{Align, Table};
use super::consumer_groups::capitalized;
use super::options::{Flag, Misuse, OF_BROKERS, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script lists groups of all types.",
    flags: &[OF_BROKERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("consumer", "Only consumer groups, of either protocol."),
    option(
        "group-type",
        "String: type",
        "Only groups of this type: classic, consumer, share or streams.",
    ),
    flag("list", "List groups."),
    option(
        "protocol",
        "String: protocol",
        "Only groups of this protocol type.",
    ),
    flag("share", "Only share groups."),
    flag("streams", "Only streams groups."),
];

const TYPES: [&str; 4] = ["classic", "consumer", "share", "streams"];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    check(parsed)?;
    let listed = ask(parsed, async |client| Ok(client.list_groups(&[], &[]).await?))?;
    output::text(&list(&listed, parsed))
}

fn check(parsed: &Parsed) -> Result<(), Misuse> {
    parsed.require("bootstrap-server")?;
    parsed.action(&["list"], "--list.")?;
    parsed.forbid_with("consumer", &["group-type", "protocol", "share", "streams"])?;
    parsed.forbid_with("share", &["group-type", "protocol", "streams"])?;
    parsed.forbid_with("streams", &["group-type", "protocol"])?;
    match parsed.get("group-type") {
        Some(name) if !TYPES.contains(&&*name.to_lowercase()) => Err(Misuse::plain(format!(
            "--group-type must be one of {}, got {name}",
            TYPES.join(", ")
        ))),
        _ => Ok(()),
    }
}

fn list(listed: &[ListedGroup], parsed: &Parsed) -> String {
    let flagged = ["share", "streams"].into_iter().find(|name| parsed.has(name));
    let is_asked = |group: &&ListedGroup| {
        parsed
            .get("group-type")
            .or(flagged)
            .is_none_or(|name| name.eq_ignore_ascii_case(&group.group_type))
            && parsed
                .get("protocol")
                .is_none_or(|name| name == group.protocol_type)
            && (!parsed.has("consumer") || matches!(&*group.protocol_type, "" | "consumer"))
    };
    let groups: Vec<_> = listed.iter().filter(is_asked).collect();
    let cells = groups
        .iter()
        .flat_map(|it| [&it.id, &it.group_type, &it.protocol_type]);
    let width = cells.map(String::len).fold(20, usize::max);
    Table::of(groups)
        .fixed("GROUP", width, |it| &it.id)
        .fixed("TYPE", width, |it| capitalized(&it.group_type))
        .fixed("PROTOCOL", width, |it| &it.protocol_type)
        .text(Align::Padded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_filter_lets_its_groups_pass() {
        let group = |id: &str, group_type: &str, protocol_type: &str| ListedGroup {
            id: id.into(),
            protocol_type: protocol_type.into(),
            state: "Empty".into(),
            group_type: group_type.into(),
        };
        let listed = [
            group("a", "classic", ""),
            group("b", "classic", "connect"),
            group("c", "consumer", "consumer"),
            group("d", "share", "share"),
        ];
        for (flags, expected) in [
            ("--list", "Gabcd"),
            ("--consumer", "Gac"),
            ("--share", "Gd"),
            ("--group-type Classic", "Gab"),
            ("--group-type classic --protocol connect", "Gb"),
        ] {
            let parsed = SCRIPT
                .parse(&Vec::from_iter(flags.split(' ').map(str::to_owned)))
                .unwrap();
            let initials: String = list(&listed, &parsed).lines().map(|line| &line[..1]).collect();
            assert_eq!(initials, expected, "{flags}");
        }
    }
}
