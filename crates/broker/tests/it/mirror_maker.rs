//! Which topic configurations MirrorMaker 2 takes from here. Apache Kafka refuses them all if it does not know one.

use broker::config::OWN_TOPIC_SETTINGS;
use wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult as Entry,
};

use crate::configs::{BROKER, TOPIC, alter, create};
use crate::support::{Client, Node};

const STATIC_BROKER_CONFIG: i8 = 4;
const DEFAULT_CONFIG: i8 = 5;

fn describe(client: &mut Client, version: i16, mut request: DescribeConfigsRequest) -> Vec<Entry> {
    request.resources = vec![DescribeConfigsResource {
        resource_type: TOPIC,
        resource_name: "t".into(),
        configuration_keys: None,
    }];
    client.call(version, &request).results.remove(0).configs
}

#[test]
fn mirror_maker_skips_the_keys_that_kafka_lacks_and_editors_do_not() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    create(
        &mut client,
        "t",
        &[("retention.ms", "86400000"), ("durability", "fsync")],
    );
    alter(&mut client, TOPIC, "t", &[("durability", Some("pagecache"))]);
    alter(
        &mut client,
        BROKER,
        "",
        &[("log.compressed.batch.check", Some("header"))],
    );
    for version in 1..=4 {
        let mut entries = describe(&mut client, version, DescribeConfigsRequest::default());
        let value = |name| {
            entries
                .iter()
                .find(|it| &*it.name == name)
                .unwrap()
                .value
                .as_deref()
        };
        assert_eq!(
            ["durability", "compressed.batch.check"].map(value),
            [Some("pagecache"), Some("header")]
        );
        // Also those at their defaults, which each sync would otherwise delete at the target.
        let skipped = entries.iter().filter(|it| it.read_only);
        assert_eq!(
            skipped.map(|it| &*it.name).collect::<Vec<_>>(),
            OWN_TOPIC_SETTINGS
        );
        entries.retain(|it| {
            !it.read_only && ![STATIC_BROKER_CONFIG, DEFAULT_CONFIG].contains(&it.config_source)
        });
        // MirrorMaker excludes this one by name.
        entries.retain(|it| &*it.name != "min.insync.replicas");
        let copied: Vec<_> = entries
            .iter()
            .map(|it| (&*it.name, it.value.as_deref()))
            .collect();
        assert_eq!(copied, [("retention.ms", Some("86400000"))]);
    }
    for (include_synonyms, include_documentation) in [(true, false), (false, true), (true, true)] {
        let request = DescribeConfigsRequest {
            resources: Vec::new(),
            include_synonyms,
            include_documentation,
        };
        let entries = describe(&mut client, 4, request);
        let editable = entries
            .iter()
            .filter(|it| !it.read_only && OWN_TOPIC_SETTINGS.contains(&&*it.name));
        assert_eq!(editable.count(), OWN_TOPIC_SETTINGS.len());
    }
}
