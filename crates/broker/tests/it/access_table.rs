//! Every API, allowed and refused, beside what Apache Kafka 4.4.0 answers. The scenario, and how to record it anew, are in
//! `testkit::access`.

use std::collections::{BTreeMap, BTreeSet};

use broker::config::ListenerUse;
use broker::dispatch::{Access, Api};
use broker::handlers::APIS;
use model::acl::ResourceType;
use testkit::access::{self, Listener, Row};

use crate::support::Node;

/// Request, user and outcome.
const RECORDING: &str = include_str!("../data/access.tsv");

/// Permissions for requests that Apache Kafka cannot answer, and so no recording has. The CLI's `tiered.rs` tests this one.
const OWN_RIGHTS: [(&str, &str); 1] = [("CreateTopics", "Alter:Cluster")];

/// Where we answer otherwise on purpose.
struct Difference {
    /// How the requests begin.
    requests: &'static [&'static str],
    /// Apache Kafka's outcome, and ours in its place.
    outcomes: &'static [(&'static str, &'static str)],
    why: &'static str,
}

const DIFFERENCES: &[Difference] = &[
    Difference {
        requests: &["Fetch v18 Clients as a replica"],
        outcomes: &[("passed", "CLUSTER@2")],
        why: "replicas fetch only through the listener that brokers call each other by",
    },
    Difference {
        requests: &["AlterShareGroupOffsets"],
        outcomes: &[("TOPIC@2 shows(id:t-here)", "TOPIC@2")],
        why: "the id of a refused topic would tell that it exists",
    },
    Difference {
        requests: &["Metadata v13 Clients creating"],
        outcomes: &[("passed no-topic", "passed")],
        why: "the answer waits for the topic that it has made",
    },
    Difference {
        requests: &["ShareFetch", "ShareAcknowledge"],
        outcomes: &[("failed", "passed no-topic-id")],
        why: "an id that no topic has is no error of the server: it is unknown, as it is to a Fetch",
    },
    Difference {
        requests: &["DescribeUserScramCredentials v0 Controller"],
        outcomes: &[
            ("failed", "CLUSTER@0"),
            ("failed", "CLUSTER@0 CLUSTER@1"),
            ("failed", "passed shows(other-user)"),
            ("failed", "passed no-resource"),
        ],
        why: "controllers serve what they advertise, as brokers do",
    },
    Difference {
        requests: &["DescribeDelegationToken v3 Controller"],
        outcomes: &[("failed", "passed"), ("failed", "passed shows(the-token)")],
        why: "controllers serve what they advertise, as brokers do",
    },
];

#[test]
fn every_api_allows_and_refuses_as_apache_kafka_does() {
    let settings = access::settings([0; 3]);
    let settings: Vec<_> = settings.iter().map(|(key, value)| (&**key, &**value)).collect();
    let node = Node::start(&settings);
    let rows = access::play(["CLIENTS", "BROKERS", "CONTROLLER"].map(|name| node.address_of(name)));
    let mut faults = differing(&rows);
    faults.extend(APIS.iter().flat_map(|api| untried(api, &rows)));
    assert!(
        faults.is_empty(),
        "{} faults:\n{}",
        faults.len(),
        faults.join("\n")
    );
}

/// The rows that differ without a reason, and the reasons that no row has.
fn differing(rows: &[Row]) -> Vec<String> {
    let lines = RECORDING.lines().map(|line| line.rsplit_once('\t').unwrap());
    let mut recorded: BTreeMap<&str, &str> = lines.collect();
    let (mut faults, mut met) = (Vec::new(), BTreeSet::<Named>::new());
    for row in rows {
        let key = format!("{}\t{}", row.request, row.user);
        let theirs = recorded.remove(&*key).unwrap_or("not recorded");
        let mut named = named_differences();
        match named.find(|(request, outcomes, _)| {
            row.request.starts_with(*request) && *outcomes == (theirs, &*row.outcome)
        }) {
            Some(difference) => met.extend([difference]),
            None if theirs == row.outcome => {}
            None => faults.push(format!(
                "{key}\n    Apache Kafka: {theirs}\n    we: {}, in {:.400}",
                row.outcome,
                row.answer.to_string()
            )),
        }
    }
    faults.extend(
        recorded
            .keys()
            .map(|key| format!("{key}: recorded, but not played")),
    );
    let unmet = named_differences().filter(|difference| !met.contains(difference));
    faults.extend(unmet.map(|difference| format!("no row differs like this: {difference:?}")));
    faults
}

type Text = &'static str;
/// One request of a difference, one pair of its outcomes, and the reason.
type Named = (Text, (Text, Text), Text);

fn named_differences() -> impl Iterator<Item = Named> {
    DIFFERENCES.iter().flat_map(|it| {
        let with_outcomes = move |request: Text| it.outcomes.iter().map(move |pair| (request, *pair, it.why));
        it.requests.iter().copied().flat_map(with_outcomes)
    })
}

/// The listeners of an API that no row goes to, and the rights it names that decide none.
fn untried(api: &Api, rows: &[Row]) -> Vec<String> {
    let name = api.spec.key.name();
    let used_by = |row: &Row| match row.listener {
        Listener::Clients | Listener::Brokers => ListenerUse::Broker,
        Listener::Controller => ListenerUse::Controller,
    };
    let is_its = |row: &&Row| row.api == api.spec.key && api.spec.is_on(used_by(row));
    let rows: Vec<&Row> = rows.iter().filter(is_its).collect();
    let mut faults = Vec::new();
    for role in [ListenerUse::Broker, ListenerUse::Controller] {
        if api.spec.is_on(role) && !rows.iter().any(|row| used_by(row) == role) {
            faults.push(format!("{name} has no case for the listener of a {role:?}"));
        }
    }
    let rights = match api.access {
        Access::Open => Vec::new(),
        Access::Cluster(operation) => vec![(operation, ResourceType::Cluster)],
        Access::Each(rights) => rights.to_vec(),
    };
    for (operation, kind) in rights {
        let right = format!("{operation:?}:{kind:?}");
        if !OWN_RIGHTS.contains(&(name, &*right)) && !rows.iter().any(|row| decides(&right, row, &rows)) {
            faults.push(format!("{name} names {right}, which decides no row"));
        }
    }
    faults
}

/// Whether the user of a row has a right, and who has the same but for that one gets another answer.
fn decides(right: &str, row: &Row, rows: &[&Row]) -> bool {
    let others: Vec<&str> = row.user.split('+').filter(|one| *one != right).collect();
    let without = match others.is_empty() {
        true => "nothing".to_owned(),
        false => others.join("+"),
    };
    let mut rows = rows.iter();
    rows.any(|other| other.request == row.request && other.user == without && other.outcome != row.outcome)
}
