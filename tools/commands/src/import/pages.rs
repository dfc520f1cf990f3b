//! What `gracchus import zookeeper` prints for people: the report, and what came of an import.

use gracchus_terminal::bar::size;
use gracchus_terminal::output::{dash, harmless, joined, or_dash, table, table_of};
use import::{Kind, Outcome, Report, Setting, Summary, Topic, Verdict};
use model::counted;
use serde_json::{Value, json};

pub(super) const MIGRATED: &str = "this cluster has started migrating to KRaft, so ZooKeeper may be stale; `gracchus mirror` reads only \
     from the brokers";
const TAKEN: &str = "IMPORT";
const KINDS: [(Kind, &str); 6] = [
    (Kind::User, "credentials"),
    (Kind::BrokerSetting, "broker configs"),
    (Kind::Topic, "topics"),
    (Kind::ConsumerOffset, "legacy consumer offsets"),
    (Kind::Quota, "quotas"),
    (Kind::Acl, "ACLs"),
];

type Row = Vec<String>;

fn section(title: &str, columns: &[&str], rows: &mut dyn Iterator<Item = Row>) -> String {
    match rows.collect::<Vec<_>>() {
        rows if rows.is_empty() => format!("\n{title}: none\n"),
        rows => format!("\n{title}: {}\n{}", rows.len(), table(columns, rows)),
    }
}

fn taken(verdict: &Verdict) -> String {
    let word = if verdict.taken { "yes" } else { "no" };
    verdict
        .reason
        .as_ref()
        .map_or(word.to_owned(), |why| format!("{word}: {why}"))
}

fn of_setting(whose: String, setting: &Setting) -> Row {
    let value = setting.value.clone().unwrap_or("(hidden)".to_owned());
    vec![whose, setting.name.clone(), value, taken(&setting.verdict)]
}

fn of_topic(topic: &Topic) -> Row {
    let states = [
        (topic.marked_for_deletion, "marked for deletion"),
        (topic.being_reassigned, "being reassigned"),
        (
            topic.partitions.iter().any(|it| it.leader.is_none()),
            "leader missing",
        ),
    ];
    let mut brokers: Vec<i32> = topic
        .partitions
        .iter()
        .flat_map(|it| it.replicas.clone())
        .collect();
    brokers.sort_unstable();
    brokers.dedup();
    vec![
        topic.name.clone(),
        dash(topic.id.as_ref()),
        topic.partitions.len().to_string(),
        topic.replication_factor().to_string(),
        joined(brokers, ","),
        or_dash(joined(states.iter().filter(|it| it.0).map(|it| it.1), ", ")),
        taken(&topic.verdict),
    ]
}

/// `json` is the same report.
pub(super) fn report(report: &Report, json: &Value) -> String {
    let mut page = format!(
        "Cluster {}, controller {}, controller epoch {}\n",
        harmless(&dash(report.cluster_id.as_ref())),
        dash(report.controller),
        dash(report.controller_epoch)
    );
    if report.migrated_to_kraft {
        page += &format!("Note: {MIGRATED}\n");
    }
    let mut brokers = report.brokers.iter().map(|broker| {
        let listeners = broker
            .listeners
            .iter()
            .map(|it| format!("{}://{} ({})", it.name, it.address, it.protocol));
        vec![
            broker.id.to_string(),
            dash(broker.rack.as_ref()),
            joined(listeners, ", "),
        ]
    });
    page += &section("Brokers", &["ID", "RACK", "LISTENERS"], &mut brokers);
    let columns = [
        "TOPIC",
        "ID",
        "PARTITIONS",
        "REPLICATION",
        "BROKERS",
        "STATE",
        TAKEN,
    ];
    page += &section("Topics", &columns, &mut report.topics.iter().map(of_topic));
    let topics = report.topics.iter();
    let mut settings =
        topics.flat_map(|topic| topic.settings.iter().map(|it| of_setting(topic.name.clone(), it)));
    page += &section("Topic configs", &["TOPIC", "KEY", "VALUE", TAKEN], &mut settings);
    let whose = |broker: Option<i32>| broker.map_or("all".to_owned(), |id| id.to_string());
    let mut settings = report
        .broker_settings
        .iter()
        .map(|it| of_setting(whose(it.broker), &it.setting));
    page += &section(
        "Broker configs",
        &["BROKER", "KEY", "VALUE", TAKEN],
        &mut settings,
    );
    page += &match json["acls"].as_array().filter(|acls| !acls.is_empty()) {
        None => "\nACLs: none\n".to_owned(),
        Some(acls) => {
            let resource = [
                "resource_type as TYPE",
                "pattern_type as PATTERN",
                "resource_name as NAME",
            ];
            let columns = [&resource[..], &["permission", "principal", "host", "operation"]].concat();
            format!(
                "\nACLs (all imported): {}\n{}",
                acls.len(),
                table_of(&columns, acls)
            )
        }
    };
    page + &of_clients(report) + &of_znodes(report)
}

fn of_clients(report: &Report) -> String {
    let mut users = report.users.iter().map(|it| {
        let mechanism = it.mechanism.name().to_owned();
        vec![
            it.name.clone(),
            mechanism,
            it.iterations.to_string(),
            taken(&it.verdict),
        ]
    });
    let quotas = report.quotas.iter();
    let mut quotas = quotas.map(|it| vec![it.whose(), it.name.clone(), dash(it.value), taken(&it.verdict)]);
    let tokens = report.delegation_tokens.iter();
    let mut tokens = tokens.map(|it| vec![it.id.clone(), it.owner.clone(), taken(&it.verdict)]);
    let mut offsets = report.consumer_offsets.iter().map(|it| {
        let partition = format!("{}-{}", it.topic, it.partition);
        vec![
            it.group.clone(),
            partition,
            it.offset.to_string(),
            taken(&it.verdict),
        ]
    });
    let sections = [
        section(
            "Credentials",
            &["USER", "MECHANISM", "ITERATIONS", TAKEN],
            &mut users,
        ),
        section("Quotas", &["ENTITY", "QUOTA", "VALUE", TAKEN], &mut quotas),
        section("Delegation tokens", &["ID", "OWNER", TAKEN], &mut tokens),
        section(
            "Legacy consumer offsets",
            &["GROUP", "PARTITION", "OFFSET", TAKEN],
            &mut offsets,
        ),
    ];
    sections.concat()
}

fn of_znodes(report: &Report) -> String {
    let mut unknown = report.unknown.iter().map(|path| vec![path.clone()]);
    let mut faults = report
        .faults
        .iter()
        .map(|it| vec![it.path.clone(), it.why.clone()]);
    section("Unknown znodes (not imported)", &["PATH"], &mut unknown)
        + &section("Unreadable or invalid znodes", &["PATH", "REASON"], &mut faults)
}

/// How many things of a report are not taken over, beside the topics that every cluster has for itself.
fn left(report: &Report) -> usize {
    let topics = || report.topics.iter().filter(|it| !model::is_internal(&it.name));
    let verdicts = (topics().map(|it| &it.verdict))
        .chain(topics().flat_map(|it| &it.settings).map(|it| &it.verdict))
        .chain(report.broker_settings.iter().map(|it| &it.setting.verdict))
        .chain(report.users.iter().map(|it| &it.verdict))
        .chain(report.quotas.iter().map(|it| &it.verdict))
        .chain(report.delegation_tokens.iter().map(|it| &it.verdict))
        .chain(report.consumer_offsets.iter().map(|it| &it.verdict));
    verdicts.filter(|it| !it.taken).count() + report.unknown.len() + report.faults.len()
}

/// The page, and the same for programs.
pub(super) fn summary(report: &Report, summary: &Summary, promote: Option<&str>) -> (String, Value) {
    let row = |(kind, name): &(Kind, &str)| {
        let of_kind = || summary.done.iter().filter(|it| it.kind == *kind);
        let count = |outcome: Outcome| of_kind().filter(|it| it.outcome == outcome).count();
        let (made, there) = (count(Outcome::Made), count(Outcome::There));
        let counts = [made, there, of_kind().count() - made - there].map(|it| it.to_string());
        [&[(*name).to_owned()], &counts[..]].concat()
    };
    let mut page = table(
        &["RESOURCE", "CREATED", "EXISTING", "NOT CREATED"],
        KINDS.iter().map(row).collect(),
    );
    let troubles = summary.done.iter();
    let mut rows: Vec<Row> = troubles
        .filter_map(|it| Some(vec![it.name.clone(), it.outcome.trouble()?.to_owned()]))
        .collect();
    let notices = summary.copied.iter().flat_map(|it| &it.notices);
    rows.extend(notices.map(|it| vec![it.about.clone(), it.text.clone()]));
    if !rows.is_empty() {
        page += &section("Problems", &["RESOURCE", "REASON"], &mut rows.into_iter());
    }
    let left = left(report);
    if left > 0 {
        page += &format!(
            "\nNot imported: {}; --report lists the reasons.\n",
            counted(left, "item")
        );
    }
    let copied = summary.copied.as_ref().map(|it| {
        let (records, groups) = (counted(it.records, "record"), counted(it.groups, "group"));
        page += &format!("\nCopied {records} ({}) and the offsets of {groups}.\n", size(it.bytes));
        json!({ "records": it.records, "bytes": it.bytes, "groups": it.groups, "lag": it.lag(), "notices": it.notices })
    });
    if let Some(promote) = promote {
        page += "The topics reject writes until cutover: stop the source cluster's clients, stop this command \
             if it runs with --follow, run\n";
        page += &format!(
            "  {}\nand start the clients on this cluster.\n",
            harmless(promote)
        );
    }
    let json = json!({
        "whole": summary.is_whole() && report.faults.is_empty(), "done": summary.done, "copied": copied,
        "not_taken_over": left, "faults": report.faults, "promote": promote,
    });
    (page, json)
}
