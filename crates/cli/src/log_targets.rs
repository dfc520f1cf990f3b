//! The modules of a node are loggers named `broker::MODULE`, whichever crate of `server/` they are in.

/// The crates of `server/`. Filters match a target by its start, so `broker` alone covers them all.
const LAYERS: [&str; 7] = [
    "broker_runtime",
    "broker_config",
    "broker_network",
    "broker_cluster",
    "broker_replicas",
    "broker_coordinators",
    "broker_api",
];

/// A filter that also applies each directive for `broker::MODULE` to that module of every layer.
pub(crate) fn with_layers(filter: &str) -> String {
    let of_modules = filter
        .split(',')
        .filter_map(|it| it.trim().strip_prefix("broker::"));
    let added = of_modules.flat_map(|rest| LAYERS.map(|layer| format!(",{layer}::{rest}")));
    filter.to_owned() + &added.collect::<String>()
}

/// The name under which the events of a target are shown, if it is not the target.
pub(crate) fn logger_name(target: &str) -> Option<String> {
    let (layer, module) = target.split_once("::")?;
    LAYERS.contains(&layer).then(|| format!("broker::{module}"))
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;
    use crate::log_levels::env_filter;

    #[test]
    fn a_filter_reaches_a_module_in_any_layer() {
        let filter = env_filter("warn,broker=info,broker::replicas::syncer=debug");
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter), || {
            assert!(enabled!(target: "broker_replicas::replicas::syncer", Level::DEBUG));
            assert!(enabled!(target: "broker_replicas::followers", Level::INFO));
            assert!(!enabled!(target: "broker_replicas::followers", Level::DEBUG));
            assert!(!enabled!(target: "storage::log", Level::INFO));
        });
    }

    #[test]
    fn every_crate_of_the_server_is_shown_as_the_broker() {
        let server = concat!(env!("CARGO_MANIFEST_DIR"), "/../../server");
        for entry in std::fs::read_dir(server).unwrap().map(Result::unwrap) {
            let target = format!("broker_{}::a::b", entry.file_name().display());
            assert_eq!(logger_name(&target).as_deref(), Some("broker::a::b"), "{target}");
        }
        assert_eq!(logger_name("storage::log"), None);
    }
}
