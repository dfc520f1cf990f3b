//! What became of the logins of each listener.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use super::page::Page;

/// What is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LoginEvent {
    /// A connection has logged in.
    Succeeded,
    /// It was refused.
    Failed,
    /// It has logged in again.
    Renewed,
    /// That was refused.
    NotRenewed,
    /// It sent a request after the end of its session.
    Expired,
    /// Its login was not looked at.
    TurnedAway,
}

const FAMILIES: [(LoginEvent, &str, &str); 6] = [
    (
        LoginEvent::Succeeded,
        "kafka_server_socket_server_metrics_successful_authentication_total",
        "Connections that authenticated successfully.",
    ),
    (
        LoginEvent::Failed,
        "kafka_server_socket_server_metrics_failed_authentication_total",
        "Connections that failed authentication.",
    ),
    (
        LoginEvent::Renewed,
        "kafka_server_socket_server_metrics_successful_reauthentication_total",
        "Successful re-authentications.",
    ),
    (
        LoginEvent::NotRenewed,
        "kafka_server_socket_server_metrics_failed_reauthentication_total",
        "Failed re-authentications.",
    ),
    (
        LoginEvent::Expired,
        "kafka_server_socket_server_metrics_expired_connections_killed_count",
        "Connections closed for sending a request after their session expired.",
    ),
    (
        LoginEvent::TurnedAway,
        "gracchus_logins_turned_away_total",
        "Authentication attempts dropped unchecked, usually after too many failures from one address.",
    ),
];

/// By listener.
#[derive(Debug, Default)]
pub struct LoginCounts(Mutex<BTreeMap<String, BTreeMap<LoginEvent, u64>>>);

impl LoginCounts {
    pub fn count(&self, listener: &str, event: LoginEvent) {
        let mut listeners = self.0.lock();
        *listeners
            .entry(listener.to_owned())
            .or_default()
            .entry(event)
            .or_default() += 1;
    }

    /// How often it has happened at a listener.
    pub fn of(&self, listener: &str, event: LoginEvent) -> u64 {
        let listeners = self.0.lock();
        listeners
            .get(listener)
            .and_then(|counts| counts.get(&event))
            .copied()
            .unwrap_or(0)
    }
}

pub fn write(page: &mut Page, counts: &LoginCounts) {
    let listeners = counts.0.lock().clone();
    for (event, name, help) in FAMILIES {
        let mut family = page.counters(name, help);
        for (listener, counts) in &listeners {
            family.add(
                &[("listener", listener.as_str())],
                counts.get(&event).copied().unwrap_or(0),
            );
        }
    }
}
