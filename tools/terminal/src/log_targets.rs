//! A logger's name does not depend on the crate that its module is in: `broker::replicas` is in `broker_replicas`.

/// The crates that are part of a logger, and its name. Filters match a target by its start, so `broker` or `gracchus` alone
/// covers its crates.
const CRATES: [(&str, &str); 12] = [
    ("broker_runtime", "broker"),
    ("broker_config", "broker"),
    ("broker_network", "broker"),
    ("broker_cluster", "broker"),
    ("broker_replicas", "broker"),
    ("broker_coordinators", "broker"),
    ("broker_api", "broker"),
    ("gracchus_terminal", "gracchus"),
    ("gracchus_log_dump", "gracchus::log_dump"),
    ("gracchus_commands", "gracchus::commands"),
    ("gracchus_migration", "gracchus::commands::migration"),
    ("gracchus_scripts", "gracchus::scripts"),
];

/// A filter that also applies each directive for a module to the crates that may have it.
pub(crate) fn with_crates(filter: &str) -> String {
    let split = |directive: &'_ str| directive.find(['=', '[']).unwrap_or(directive.len());
    let directives = filter.split(',').map(str::trim).map(|it| it.split_at(split(it)));
    let mut of_modules: Vec<(&str, &str)> = directives.filter(|(name, _)| name.contains("::")).collect();
    // Of two directives for one target the later counts, which must be that of the inner module.
    of_modules.sort_by_key(|(name, _)| name.len());
    let mut filter = filter.to_owned();
    for (name, level) in of_modules {
        for (target, logger) in CRATES {
            if let Some(module) = name
                .strip_prefix(logger)
                .or(logger.starts_with(name).then_some(""))
            {
                filter += &format!(",{target}{module}{level}");
            }
        }
    }
    filter
}

/// The name under which the events of a target are shown, if it is not the target.
pub(crate) fn logger_name(target: &str) -> Option<String> {
    let (name, module) = target.split_at(target.find("::").unwrap_or(target.len()));
    let (_, logger) = CRATES.iter().find(|(it, _)| *it == name)?;
    Some(format!("{logger}{module}"))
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
    fn the_directive_of_the_innermost_module_counts() {
        let filter = env_filter("warn,gracchus::commands::migration=error,gracchus::commands=debug");
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter), || {
            assert!(enabled!(target: "gracchus_commands::server", Level::DEBUG));
            assert!(!enabled!(target: "gracchus_migration::steps", Level::WARN));
            assert!(!enabled!(target: "gracchus_scripts", Level::INFO));
        });
    }

    #[test]
    fn every_crate_of_the_server_is_shown_as_the_broker() {
        let server = concat!(env!("CARGO_MANIFEST_DIR"), "/../../server");
        let entries = std::fs::read_dir(server).unwrap().map(Result::unwrap);
        // That one has always logged under its own name.
        for entry in entries.filter(|entry| entry.file_name() != "zookeeper") {
            let target = format!("broker_{}::a::b", entry.file_name().display());
            assert_eq!(logger_name(&target).as_deref(), Some("broker::a::b"), "{target}");
        }
        assert_eq!(logger_name("storage::log"), None);
    }
}
