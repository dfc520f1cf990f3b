//! Code that was written against the first release. `PartitionAssignor` did not exist, so it is not imported here.

use gracchus_client::{Assignor, ProducerConfig, TransactionalId};

#[test]
fn transactional_id_none_means_no_transactions() {
    let config = ProducerConfig {
        transactional_id: TransactionalId::None,
        ..ProducerConfig::default()
    };
    assert_eq!(config, ProducerConfig::default());
    let named = config.transactional_id("orders");
    assert!(!matches!(named.transactional_id, TransactionalId::None));
}

#[test]
fn an_assignor_has_its_name_and_protocol_without_the_trait() {
    let described: [(&'static str, bool); 4] = Assignor::ALL.map(|it| (it.name(), it.is_cooperative()));
    let expected = [
        ("range", false),
        ("roundrobin", false),
        ("sticky", false),
        ("cooperative-sticky", true),
    ];
    assert_eq!(described, expected);
}
