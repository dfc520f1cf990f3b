//! The clients that a broker has served in the last hour, and the topics that each produced to. Clients choose their ids, so everything
//! here is bounded, and a client beyond the bounds is served without being listed. Kafka has no counterpart.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use broker_config::ListenerUse;
use broker_runtime::clock::now_ms;
use model::Uuid;
use parking_lot::Mutex;
use wire::ApiKey;

use super::RequestContext;

const CLIENTS_MAX: usize = 2000;
const TOPICS_MAX: usize = 200;
/// The topics of all clients in one list.
const LISTED_MAX: usize = 20_000;
const NAME_CHARS_MAX: usize = 200;
const RETENTION_MS: i64 = 3_600_000;

/// Connections that agree in all of this are one client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    pub client_id: String,
    pub principal: String,
    pub host: IpAddr,
    /// The library and its version (KIP-511).
    pub software: Option<String>,
}

/// What a client has done.
#[derive(Clone, Debug, Default)]
pub struct Activity {
    pub connections: usize,
    /// When it last connected or disconnected.
    pub seen_ms: i64,
    pub produced_bytes: u64,
    /// When it last produced to each topic.
    pub produced_ms: BTreeMap<Uuid, i64>,
    /// In a list: whether a limit was reached, so that topics or other clients may be missing.
    pub is_truncated: bool,
}

/// A connection's share in the activity of its client.
#[derive(Debug)]
pub struct Registration(Arc<Mutex<Activity>>);

impl Registration {
    /// Counts a batch that was appended.
    pub fn produced(&self, topic: Uuid, bytes: usize, now_ms: i64) {
        let mut activity = self.0.lock();
        activity.produced_bytes += bytes as u64;
        if let Some(last_ms) = activity.produced_ms.get_mut(&topic) {
            *last_ms = now_ms;
        } else if activity.produced_ms.len() < TOPICS_MAX {
            activity.produced_ms.insert(topic, now_ms);
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut activity = self.0.lock();
        activity.connections -= 1;
        activity.seen_ms = now_ms();
    }
}

/// See the module.
#[derive(Debug, Default)]
pub struct Clients(Mutex<BTreeMap<Identity, Arc<Mutex<Activity>>>>);

impl Clients {
    /// Registers the connection of a request, once it is authenticated.
    #[inline]
    pub fn observe(&self, context: &RequestContext) {
        if context.connection.client.get().is_none() {
            self.observe_new(context);
        }
    }

    #[cold]
    fn observe_new(&self, context: &RequestContext) {
        if matches!(
            context.api_key,
            ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate
        ) {
            return;
        }
        let connection = &context.connection;
        let is_client = connection.listener.used_by == ListenerUse::Broker && !connection.is_passed_on();
        let short = |name: &str| name.chars().take(NAME_CHARS_MAX).collect::<String>();
        let identity = is_client.then(|| Identity {
            client_id: short(context.client_id()),
            principal: short(&connection.principal),
            host: connection.peer.ip().to_canonical(),
            software: connection
                .software
                .get()
                .map(|it| short(&format!("{} {}", it.name, it.version))),
        });
        connection.client.get_or_init(|| self.register(identity?));
    }

    fn register(&self, identity: Identity) -> Option<Registration> {
        let mut clients = self.0.lock();
        if clients.len() >= CLIENTS_MAX && !clients.contains_key(&identity) {
            return None;
        }
        let shared = clients.entry(identity).or_default();
        let mut activity = shared.lock();
        activity.connections += 1;
        activity.seen_ms = now_ms();
        Some(Registration(shared.clone()))
    }

    /// Forgets what is older than an hour. When space is short, it forgets all clients that have disconnected.
    pub fn expire(&self, now_ms: i64) {
        let mut clients = self.0.lock();
        let has_space = clients.len() < CLIENTS_MAX * 3 / 4;
        clients.retain(|_, activity| {
            let mut activity = activity.lock();
            activity
                .produced_ms
                .retain(|_, last_ms| now_ms - *last_ms < RETENTION_MS);
            activity.connections > 0 || (has_space && now_ms - activity.seen_ms < RETENTION_MS)
        });
    }

    pub fn list(&self) -> Vec<(Identity, Activity)> {
        let clients = self.0.lock().clone();
        let (is_full, mut room) = (clients.len() >= CLIENTS_MAX, LISTED_MAX);
        let listed = clients.into_iter().map(|(identity, activity)| {
            let activity = activity.lock();
            let is_truncated = is_full || activity.produced_ms.len() >= TOPICS_MAX.min(room);
            let produced_ms =
                BTreeMap::from_iter(activity.produced_ms.iter().take(room).map(|(id, ms)| (*id, *ms)));
            room -= produced_ms.len();
            (
                identity,
                Activity {
                    produced_ms,
                    is_truncated,
                    ..*activity
                },
            )
        });
        listed.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connect(clients: &Clients, id: &str) -> RequestContext {
        let context = RequestContext {
            api_key: ApiKey::Metadata,
            client_id: Some(id.into()),
            ..RequestContext::for_test(1)
        };
        clients.observe(&context);
        context
    }

    #[test]
    fn a_client_is_listed_until_an_hour_after_its_last_connection() {
        let clients = Clients::default();
        clients.observe(&RequestContext::for_test(3));
        assert!(clients.list().is_empty(), "ApiVersions precedes authentication");
        let connections = [connect(&clients, "shop"), connect(&clients, "shop")];
        clients.expire(now_ms() + 2 * RETENTION_MS);
        assert_eq!(clients.list()[0].1.connections, 2);
        drop(connections);
        clients.expire(now_ms());
        assert_eq!(clients.list()[0].1.connections, 0);
        clients.expire(now_ms() + RETENTION_MS);
        assert!(clients.list().is_empty());
    }

    #[test]
    fn random_client_ids_are_bounded_and_do_not_evict_connected_clients() {
        let clients = Clients::default();
        let _connected = connect(&clients, "shop");
        for number in 0..2 * CLIENTS_MAX {
            connect(&clients, &number.to_string());
        }
        assert_eq!(clients.list().len(), CLIENTS_MAX);
        clients.expire(now_ms());
        assert_eq!(
            Vec::from_iter(clients.list().into_iter().map(|it| it.0.client_id)),
            ["shop"]
        );
    }
}
