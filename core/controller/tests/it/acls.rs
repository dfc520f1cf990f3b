//! Rules of access: making and removing them, and what they say, beside an evaluation that walks over all of them.

use controller::{ACLS_PER_REQUEST_MAX, AclError, create_acls, delete_acls};
use metadata::image::{Acl, Question};
use model::Uuid;
use model::acl::{
    Filter, Host, Operation, PatternFilter, PatternType, Permission, Resource, ResourceType, Rule,
};
use proptest::prelude::*;
use proptest::sample::select;

use crate::Cluster;

const NAMES: [&str; 7] = ["a", "ab", "abc", "aé", "b", "*", "hard"];
const PRINCIPALS: [&str; 3] = ["User:alice", "User:bob", "User:*"];
const KINDS: [ResourceType; 2] = [ResourceType::Topic, ResourceType::Group];
const OPERATIONS: [Operation; 6] = [
    Operation::All,
    Operation::Read,
    Operation::Write,
    Operation::Describe,
    Operation::AlterConfigs,
    Operation::DescribeConfigs,
];

fn reading(name: &str) -> Rule {
    Rule {
        resource_type: ResourceType::Topic,
        resource_name: name.into(),
        pattern_type: PatternType::Literal,
        principal: "User:alice".into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

fn create(cluster: &mut Cluster, rules: &[Rule]) -> Vec<Result<(), AclError>> {
    cluster.decide(|context, entropy| create_acls(context, rules, entropy))
}

fn delete(cluster: &mut Cluster, filters: &[Filter]) -> Result<Vec<Vec<Acl>>, AclError> {
    cluster.decide(|context, _| delete_acls(context, filters))
}

fn of_alice(operation: Operation, without_rules: Permission) -> Question<'static> {
    Question {
        principal: "User:alice",
        address: [10, 0, 0, 1].into(),
        operation,
        without_rules,
    }
}

#[test]
fn each_rule_is_judged_by_itself_and_is_there_once() {
    let mut cluster = Cluster::empty();
    let with = |change: fn(&mut Rule)| {
        let mut rule = reading("t");
        change(&mut rule);
        rule
    };
    let network = with(|it| it.host = "10.0.0.0/8".into());
    let (rules, expected): (Vec<_>, Vec<_>) = [
        (reading("t"), Ok(())),
        (reading("t"), Ok(())),
        (network.clone(), Ok(())),
        (reading(""), Err(AclError::NoName)),
        (reading(&"n".repeat(5000)), Err(AclError::LongText)),
        (
            with(|it| it.resource_type = ResourceType::Cluster),
            Err(AclError::ClusterName),
        ),
        (
            with(|it| it.principal = "alice".into()),
            Err(AclError::Principal("alice".into())),
        ),
        (with(|it| it.host = "".into()), Err(AclError::NoHost)),
        (
            with(|it| it.host = "1.0.0.0/33".into()),
            Err(AclError::Network("1.0.0.0/33".into())),
        ),
    ]
    .into_iter()
    .unzip();
    for _ in 0..2 {
        assert_eq!(create(&mut cluster, &rules), expected);
        assert_eq!(cluster.image().acls.count(), 2);
    }
    let mut older = Cluster::formatted(Some("4.3"));
    assert_eq!(create(&mut older, &[network]), [Err(AclError::NoNetworksYet)]);
}

#[test]
fn of_too_many_rules_none_is_made_and_none_removed() {
    let mut cluster = Cluster::empty();
    let rules: Vec<Rule> = (0..=ACLS_PER_REQUEST_MAX)
        .map(|it| reading(&it.to_string()))
        .collect();
    assert_eq!(create(&mut cluster, &rules)[0], Err(AclError::TooManyMade));
    assert_eq!(cluster.image().acls.count(), 0);
    for part in rules.chunks(ACLS_PER_REQUEST_MAX) {
        assert!(create(&mut cluster, part).iter().all(Result::is_ok));
    }
    assert_eq!(
        delete(&mut cluster, &[Filter::default()]),
        Err(AclError::TooManyRemoved)
    );
    assert_eq!(cluster.image().acls.count(), rules.len());
    let question = of_alice(Operation::Read, Permission::Deny);
    let allows = |rule: &Rule| {
        cluster
            .image()
            .acls
            .allow(&question, Resource::topic(&rule.resource_name))
    };
    assert!(rules.iter().all(allows));
    // Each is found by a look-up, or this would be too many comparisons.
    let filters: Vec<Filter> = rules[1..].iter().map(Filter::from).collect();
    assert!(
        delete(&mut cluster, &filters)
            .unwrap()
            .iter()
            .all(|it| it.len() == 1)
    );
    assert_eq!(cluster.image().acls.count(), 1);
}

#[test]
fn a_rule_with_a_code_that_is_not_known_opens_nothing_and_can_be_removed() {
    let changes: [fn(&mut Acl); 3] = [
        |it| it.operation = 99,
        |it| it.pattern_type = 99,
        |it| it.permission_type = 99,
    ];
    for change in changes {
        let mut cluster = Cluster::empty();
        let may_read = |cluster: &Cluster| {
            let question = of_alice(Operation::Read, Permission::Allow);
            cluster.image().acls.allow(&question, Resource::topic("t"))
        };
        let mut allowing = Acl::from(&reading("t"));
        let mut denying = Acl {
            permission_type: Permission::Deny.code(),
            ..allowing.clone()
        };
        change(&mut allowing);
        change(&mut denying);
        cluster.write(vec![allowing.record(Uuid([1; 16]))]);
        assert!(!may_read(&cluster), "{allowing:?}");
        create(&mut cluster, &[reading("t")]);
        cluster.write(vec![denying.record(Uuid([2; 16]))]);
        assert!(!may_read(&cluster), "{denying:?}");
        assert_eq!(
            delete(&mut cluster, &[Filter::from(&reading("t"))]).unwrap()[0].len(),
            1
        );
        assert_eq!(delete(&mut cluster, &[Filter::default()]).unwrap()[0].len(), 2);
        assert_eq!(*cluster.image().acls, Default::default());
    }
}

prop_compose! {
    fn any_rule()(
        resource_type in select(&KINDS[..]),
        name in select(&NAMES[..]),
        pattern_type in select(PatternType::ALL),
        principal in select(&PRINCIPALS[..]),
        host in select(&["*", "*", "10.0.0.1", "10.0.0.2", "10.0.0.0/8"][..]),
        operation in select(&OPERATIONS[..]),
        permission in select(&[Permission::Allow, Permission::Allow, Permission::Deny][..]),
    ) -> Rule {
        let (resource_name, principal, host) = (name.into(), principal.into(), host.into());
        Rule { resource_type, resource_name, pattern_type, principal, host, operation, permission }
    }
}

prop_compose! {
    fn any_filter()(
        resource_type in proptest::option::of(select(&KINDS[..])),
        name in proptest::option::weighted(0.8, select(&NAMES[..])),
        pattern_type in select(&PatternFilter::ALL[..]),
        principal in proptest::option::of(select(&PRINCIPALS[..])),
    ) -> Filter {
        let (resource_name, principal) = (name.map(Into::into), principal.map(Into::into));
        Filter { resource_type, resource_name, pattern_type, principal, ..Filter::default() }
    }
}

/// The rules of KIP-11, one after the other.
fn naively(rules: &[Rule], question: &Question<'_>, resource: Resource<'_>) -> bool {
    use Operation::{All, AlterConfigs, Describe, DescribeConfigs, Read, Write};
    let about = || {
        rules
            .iter()
            .filter(|it| it.resource_type == resource.kind && it.covers(resource.name))
    };
    let says = |permission, operations: &[Operation]| {
        about().any(|it| {
            it.permission == permission
                && operations.contains(&it.operation)
                && [question.principal, "User:*"].contains(&&*it.principal)
                && Host::of(&it.host).contains(question.address)
        })
    };
    let allowing = match question.operation {
        Describe => vec![All, Describe, Read, Write],
        DescribeConfigs => vec![All, DescribeConfigs, AlterConfigs],
        other => vec![All, other],
    };
    match about().next() {
        None => question.without_rules == Permission::Allow,
        Some(_) => says(Permission::Allow, &allowing) && !says(Permission::Deny, &[All, question.operation]),
    }
}

fn assert_same(cluster: &Cluster, rules: &[Rule], without_rules: Permission) {
    let acls = &cluster.image().acls;
    // For each prefix one name that no longer rule is about.
    let longer = NAMES.iter().map(|name| format!("{name}z"));
    let names: Vec<String> = NAMES
        .iter()
        .chain(&["", "z"])
        .map(|it| (*it).to_owned())
        .chain(longer)
        .collect();
    for (kind, operation) in KINDS
        .into_iter()
        .flat_map(|kind| OPERATIONS[1..].iter().map(move |it| (kind, *it)))
    {
        let question = of_alice(operation, without_rules);
        let mut some = false;
        for name in &names {
            let resource = Resource::new(kind, name);
            let expected = naively(rules, &question, resource);
            assert_eq!(
                acls.allow(&question, resource),
                expected,
                "{question:?} {resource:?}"
            );
            some |= expected;
        }
        // Where all without rules is open, Apache Kafka tries one name and not all.
        if without_rules == Permission::Deny {
            assert_eq!(acls.allow_some(&question, kind), some, "{question:?} {kind}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn cve_2024_27309_making_or_removing_rules_changes_what_no_other_says(
        mut rules in proptest::collection::vec(any_rule(), 0..24),
        filters in proptest::collection::vec(any_filter(), 1..4),
        without_rules in select(Permission::ALL),
    ) {
        let mut cluster = Cluster::empty();
        prop_assert!(create(&mut cluster, &rules).iter().all(Result::is_ok));
        rules.sort();
        rules.dedup();
        assert_same(&cluster, &rules, without_rules);
        for filter in filters {
            let removed = delete(&mut cluster, std::slice::from_ref(&filter)).unwrap().remove(0);
            let mut removed: Vec<Rule> = removed.iter().filter_map(Acl::rule).collect();
            removed.sort();
            let (fitting, left): (Vec<Rule>, Vec<Rule>) = rules.into_iter().partition(|it| filter.matches(it));
            prop_assert_eq!(removed, fitting);
            rules = left;
            assert_same(&cluster, &rules, without_rules);
        }
    }
}
