//! How much clients may use: which entities and values there can be, and what is written.

use std::sync::Arc;

use controller::{Mode, QuotaAlteration, alter_client_quotas};

use crate::Cluster;

fn alteration(entity: &[(&str, Option<&str>)], changes: &[(&str, Option<f64>)]) -> QuotaAlteration {
    let text = |text: &str| Arc::<str>::from(text);
    QuotaAlteration {
        entity: entity
            .iter()
            .map(|(kind, name)| (text(kind), name.map(text)))
            .collect(),
        changes: changes.iter().map(|(key, value)| (text(key), *value)).collect(),
    }
}

/// What became of each, and how many records were written.
fn alter(cluster: &mut Cluster, alterations: &[QuotaAlteration]) -> (Vec<String>, usize) {
    let mut written = 0;
    let reply = cluster.decide(|context, _| {
        let decision = alter_client_quotas(context, alterations, Mode::Commit);
        written = decision.records.len();
        decision
    });
    let shown = |result: Result<(), _>| {
        result.map_or_else(
            |error: controller::QuotaError| error.to_string(),
            |()| "done".to_owned(),
        )
    };
    (reply.into_iter().map(shown).collect(), written)
}

#[test]
fn quotas_are_set_changed_and_removed() {
    let mut cluster = Cluster::of(1);
    let entity = [("user", Some("ann")), ("client-id", None)];
    let rate = |value| alteration(&entity, &[("producer_byte_rate", value)]);
    assert_eq!(
        alter(&mut cluster, &[rate(Some(1024.0))]),
        (vec!["done".to_owned()], 1)
    );
    assert_eq!(
        alter(&mut cluster, &[rate(Some(1024.0))]).1,
        0,
        "it is so already"
    );
    let set: Vec<f64> = cluster
        .image()
        .quotas
        .iter()
        .flat_map(|(_, quotas)| quotas.values().copied())
        .collect();
    assert_eq!(set, [1024.0]);
    assert_eq!(alter(&mut cluster, &[rate(None)]).1, 1);
    assert!(cluster.image().quotas.is_empty());
    assert_eq!(alter(&mut cluster, &[rate(None)]).1, 0);
}

#[test]
fn what_can_be_no_quota_is_refused_by_itself() {
    let mut cluster = Cluster::of(1);
    let ann = [("user", Some("ann"))];
    let address = [("ip", Some("10.0.0.1"))];
    let cases = [
        (alteration(&[], &[]), "Invalid empty client quota entity"),
        (
            alteration(&[("group", Some("g"))], &[]),
            "Unhandled client quota entity type: group",
        ),
        (alteration(&[("user", Some(""))], &[]), "Empty user not supported"),
        (
            alteration(&[("user", Some("a")), ("user", None)], &[]),
            "Invalid client quota entity, duplicate entity entry user",
        ),
        (
            alteration(&[("ip", None), ("user", None)], &[]),
            "Invalid quota entity combination, IP entity should not be combined with User or ClientId",
        ),
        (
            alteration(&[("ip", Some("here"))], &[]),
            "here is not a valid IP address",
        ),
        (
            alteration(&address, &[("producer_byte_rate", Some(1.0))]),
            "Invalid configuration key producer_byte_rate",
        ),
        (
            alteration(&ann, &[("request_percentage", Some(0.0))]),
            "Quota request_percentage must be greater than 0",
        ),
        (
            alteration(&[("client-id", Some("a"))], &[("consumer_byte_rate", Some(1.5))]),
            "consumer_byte_rate cannot be a fractional value.",
        ),
        (
            alteration(
                &[("client-id", Some("b"))],
                &[("request_percentage", Some(1.5)), ("request_percentage", None)],
            ),
            "Duplicate quota key request_percentage: not updating quota for this entity",
        ),
        (
            alteration(&[("client-id", None)], &[("request_percentage", Some(1.5))]),
            "done",
        ),
    ];
    let (alterations, expected): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
    assert_eq!(
        alter(&mut cluster, &alterations),
        (expected.into_iter().map(str::to_owned).collect(), 1)
    );
}

#[test]
fn names_of_entities_are_bounded_and_so_are_all_quotas_together() {
    let mut cluster = Cluster::of(1);
    let rate = |name: &str, value| {
        let entity = [("user", Some(name)), ("client-id", Some(name))];
        alteration(&entity, &[("producer_byte_rate", value)])
    };
    let (told, written) = alter(&mut cluster, &[rate(&"n".repeat(1_025), Some(1.0))]);
    assert!(written == 0 && told[0].contains("1024 bytes"), "{told:?}");
    let name = |number: usize| format!("{number:-<1024}");
    let mut written = 0;
    for round in 0..14 {
        let each = (0..2_000).map(|it| rate(&name(round * 2_000 + it), Some(1.0)));
        written += alter(&mut cluster, &each.collect::<Vec<_>>()).1;
    }
    assert_eq!(written, (64 << 20) / (512 + 2 * 1_024));
    assert_eq!(
        alter(&mut cluster, &[rate(&name(0), Some(2.0)), rate(&name(1), None)]).1,
        2
    );
}
