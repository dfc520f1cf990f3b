//! What is set for one listener, as `listener.name.NAME.KEY`, and which listeners may come and go while a node runs.

use std::collections::BTreeMap;

use model::config::{Value, listener_setting};

use super::listeners::{Listener, ListenerUse};
use super::node::NodeConfig;
use super::reader::{Reader, THREADS_MAX};

/// The settings of one listener. Its limits hold beside those of the node.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListenerConfig {
    /// Connections at one time.
    pub max_connections: Option<usize>,
    /// Connections taken a second.
    pub max_connection_creation_rate: Option<u32>,
    /// Threads that serve its connections and no others.
    pub network_threads: Option<usize>,
}

impl ListenerConfig {
    /// By the listener's name, in capitals.
    pub(super) fn read_all(reader: &Reader<'_>) -> BTreeMap<String, ListenerConfig> {
        let mut all = BTreeMap::<String, ListenerConfig>::new();
        for (name, text) in reader.properties {
            let Some((listener, key)) = listener_setting(name) else {
                continue;
            };
            let Ok(Value::Integer(number)) = key.parse(text) else {
                reader.wrong(name, text, format!("it must be {}", key.expected()));
                continue;
            };
            let (config, count) = (
                all.entry(listener.to_uppercase()).or_default(),
                usize::try_from(number).ok(),
            );
            match key.name {
                "max.connections" => config.max_connections = count,
                "max.connection.creation.rate" => {
                    config.max_connection_creation_rate = u32::try_from(number).ok()
                }
                _ if count > Some(THREADS_MAX) => {
                    reader.wrong(name, text, format!("it must be at most {THREADS_MAX}"))
                }
                _ => config.network_threads = count,
            }
        }
        all
    }
}

impl NodeConfig {
    /// What is set for the listener of that name.
    pub fn of_listener(&self, name: &str) -> ListenerConfig {
        self.network
            .of_listeners
            .get(&name.to_uppercase())
            .copied()
            .unwrap_or_default()
    }

    /// Whether clients or other nodes have been told of a listener: then it stays until the node stops.
    pub(super) fn has_told_of(&self, listener: &Listener) -> bool {
        listener.used_by == ListenerUse::Controller
            || self
                .advertised
                .iter()
                .any(|told| told.name == listener.endpoint.name)
    }

    /// The network threads of a listener alone; 0 where it shares those of the node. One that may be removed never shares:
    /// its connections end with its threads.
    pub fn own_network_threads(&self, listener: &Listener) -> usize {
        match self.of_listener(&listener.endpoint.name).network_threads {
            Some(threads) => threads,
            None if self.has_told_of(listener) => 0,
            None => self.network.network_threads,
        }
    }
}
