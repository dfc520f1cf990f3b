//! The name of a stateful operation, and how its store is kept.

use crate::state::{StoreHandle, Stored};
use crate::topology::Topology;

/// The name and options of a state store. A `&str` converts to a persistent store with caching and the
/// changelog `APPLICATION-NAME-changelog`. If the operation needs repartitioning, it uses the topic
/// `APPLICATION-NAME-repartition`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Materialized {
    pub(crate) name: String,
    is_in_memory: bool,
    is_logged: bool,
    /// Whether updates may be held until the next commit, where the application's settings let them.
    pub(crate) is_caching: bool,
    changelog_configs: Vec<(String, String)>,
}

impl Materialized {
    /// Creates the default options. Interactive queries and tests look the store up by `name`.
    pub fn new(name: impl Into<String>) -> Materialized {
        Materialized {
            name: name.into(),
            is_in_memory: false,
            is_logged: true,
            is_caching: true,
            changelog_configs: Vec::new(),
        }
    }

    /// Uses an in-memory store, which is fully restored on every start.
    pub fn in_memory(mut self) -> Materialized {
        self.is_in_memory = true;
        self
    }

    /// Disables the changelog. The store's contents are lost when its task migrates.
    pub fn without_changelog(mut self) -> Materialized {
        self.is_logged = false;
        self
    }

    /// Disables caching, so every update is forwarded immediately. With caching, only the last update per key
    /// is forwarded, at the next commit.
    pub fn without_caching(mut self) -> Materialized {
        self.is_caching = false;
        self
    }

    /// Sets a topic configuration key that applies when the changelog is created.
    pub fn with_changelog_config(mut self, key: &str, value: &str) -> Materialized {
        self.changelog_configs.push((key.to_owned(), value.to_owned()));
        self
    }

    /// Adds a store of any kind that is named and kept like this.
    pub(crate) fn add_to<S: Stored>(&self, topology: &mut Topology, kind: S) -> StoreHandle<S> {
        let handle = topology.add_store(&self.name, kind);
        if self.is_in_memory {
            topology.keep_in_memory(handle.id());
        }
        if !self.is_logged {
            topology.keep_without_changelog(handle.id());
        }
        for (key, value) in &self.changelog_configs {
            topology.configure_changelog(handle.id(), key, value);
        }
        handle
    }

    /// Adds a store that has all of a topic.
    pub(super) fn add_global_to<S: Stored>(
        &self,
        topology: &mut Topology,
        topic: &str,
        kind: S,
    ) -> StoreHandle<S> {
        let handle = topology.add_global_store(&self.name, topic, kind);
        if self.is_in_memory {
            topology.keep_in_memory(handle.id());
        }
        handle
    }

    /// Another store that is kept like this.
    pub(crate) fn renamed(&self, name: String) -> Materialized {
        Materialized { name, ..self.clone() }
    }
}

impl From<&str> for Materialized {
    fn from(name: &str) -> Materialized {
        Materialized::new(name)
    }
}

impl From<String> for Materialized {
    fn from(name: String) -> Materialized {
        Materialized::new(name)
    }
}
