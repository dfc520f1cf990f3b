//! The ACLs of a secured cluster hold on both kinds of nodes, also for a request that one kind forwards to the other.

use anyhow::{Result, ensure};

use super::cluster::{Cluster, at_length};

/// Allows the clients everything but one topic, through a controller.
pub(super) fn grant(cluster: &Cluster, controller: i32) -> Result<()> {
    for rule in [
        "--deny-principal User:ANONYMOUS --topic forbidden",
        "--allow-principal User:ANONYMOUS --cluster --topic * --group * --transactional-id *",
    ] {
        let flags = cluster.controller_flags(controller);
        at_length(|| {
            cluster
                .tools
                .run(&format!("kafka-acls {flags} --add --operation All {rule}"))
        })?;
    }
    Ok(())
}

/// Each broker has the controller deny a change of that topic.
pub(super) fn check(cluster: &Cluster) -> Result<()> {
    const TOPIC_RESOURCE: i8 = 2;
    const TOPIC_AUTHORIZATION_FAILED: &str = "error 29:";
    cluster.nodes.ids().into_iter().try_for_each(|id| {
        at_length(|| {
            let address = cluster.nodes.address(id);
            let changed =
                harness::layout::alter_config(&address, (TOPIC_RESOURCE, "forbidden"), "retention.ms", None);
            let is_denied = |error: &anyhow::Error| error.to_string().starts_with(TOPIC_AUTHORIZATION_FAILED);
            ensure!(
                changed.as_ref().is_err_and(is_denied),
                "node {id} responds {changed:?}"
            );
            Ok(())
        })
    })
}
