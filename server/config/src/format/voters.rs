//! The first voters of a quorum that keeps them itself (KIP-853), as the command line names them.

use model::{BrokerId, Uuid};
use quorum::{Voter, VoterEndpoint};

use super::FormatError;
use crate::config::{Address, NodeConfig, VoterAddress};

/// The voters in a list of `id@host:port:directory`, by id. This node need not be among them.
pub(super) fn given(config: &NodeConfig, list: &str) -> Result<Vec<Voter>, FormatError> {
    let wrong = |text: String| FormatError::Voters(format!("--initial-controllers {list}: {text}"));
    let mut voters: Vec<Voter> = Vec::new();
    for item in list.split(',').map(str::trim).filter(|item| !item.is_empty()) {
        let voter = read(config, item)
            .ok_or_else(|| wrong(format!("expected id@hostname:port:directory, found {item}")))?;
        if voters.iter().any(|other| other.id == voter.id) {
            return Err(wrong(format!(
                "Node id {} was specified more than once.",
                voter.id
            )));
        }
        voters.push(voter);
    }
    if voters.is_empty() {
        return Err(wrong("No voters given.".to_owned()));
    }
    voters.sort_by_key(|voter| voter.id);
    Ok(voters)
}

fn read(config: &NodeConfig, item: &str) -> Option<Voter> {
    let (voter, directory) = item.rsplit_once(':')?;
    let VoterAddress { id, address } = VoterAddress::parse(voter)?;
    Some(voter_at(config, id, directory.parse().ok()?, address))
}

/// This node as the only voter. Where nobody said how others find it, that is `localhost`, as Apache Kafka writes it; the
/// node tells the quorum better at its start.
pub(super) fn standalone(config: &NodeConfig, directory_id: Uuid) -> Voter {
    let endpoint = config.advertised_controllers.first();
    let endpoint = endpoint.expect("a controller has a listener");
    let mut bound = config.listeners.iter().map(|listener| &listener.endpoint);
    let takes_all = bound.any(|bound| bound.name == endpoint.name && bound.takes_every_address());
    let said = config.properties.get("advertised.listeners");
    let is_said = said.is_some_and(|said| said.to_uppercase().contains(&format!("{}://", endpoint.name)));
    let host = match takes_all && !is_said {
        true => "localhost".to_owned(),
        false => endpoint.host.clone(),
    };
    let port = endpoint.port;
    voter_at(config, config.node_id, directory_id, Address { host, port })
}

/// Each voter has one listener, the first that this node's configuration names for controllers.
fn voter_at(config: &NodeConfig, id: BrokerId, directory_id: Uuid, address: Address) -> Voter {
    let name = config.controller_listeners.first().cloned().unwrap_or_default();
    Voter {
        id: id.0,
        directory_id,
        endpoints: vec![VoterEndpoint {
            name: name.into(),
            host: address.host.into(),
            port: address.port,
        }],
    }
}
