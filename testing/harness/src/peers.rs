//! Paths of the third-party clients and scripts in `testing/conformance/peers`.

/// The path of the `peers` directory followed by `$suffix`, as a string constant. For crates directly under `testing/`.
#[macro_export]
macro_rules! peer {
    ($suffix:literal) => {
        concat!(env!("CARGO_MANIFEST_DIR"), "/../conformance/peers", $suffix)
    };
}

/// The script that downloads, starts and calls Apache Kafka.
pub const KAFKA: &str = peer!("/kafka");
/// Runs Apache Kafka with the command line of `gracchus`, so that it can be the program of a node.
pub const KAFKA_NODE: &str = peer!("/kafka-node");
