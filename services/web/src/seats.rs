//! Which connections may be open. When all seats are taken, one that is held without good reason is given up: or who
//! opens connections and says nothing would keep everybody out.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::User;

/// What is known of an open connection.
pub(crate) struct Place {
    peer: IpAddr,
    /// The first who was served on it.
    user: OnceLock<String>,
    /// Told when it has to make room.
    pub(crate) ending: Notify,
}

impl Place {
    pub(crate) fn belongs_to(&self, user: &User) {
        self.user.get_or_init(|| user.name().to_owned());
    }
}

pub(crate) struct Seats {
    /// The oldest first.
    pub(crate) open: Mutex<Vec<Arc<Place>>>,
    pub(crate) most: usize,
    /// Whether an address beyond loopback may be that of a proxy, and so of everybody.
    pub(crate) has_proxy: bool,
    pub(crate) tells_users_apart: bool,
}

/// A connection's place among those that may be open.
pub(crate) struct Seat(Arc<Seats>, pub(crate) Arc<Place>);

impl Seats {
    pub(crate) fn take(self: &Arc<Seats>, peer: IpAddr) -> Option<Seat> {
        let mut open = self.open.lock();
        let is_bounded = !peer.is_loopback() && !self.has_proxy;
        if is_bounded && open.iter().filter(|it| it.peer == peer).count() >= self.most / 4 {
            return None;
        }
        if open.len() >= self.most {
            let leaving = self.leaving(&open)?;
            open.remove(leaving).ending.notify_one();
        }
        let (user, ending) = Default::default();
        let place = Arc::new(Place { peer, user, ending });
        open.push(place.clone());
        Some(Seat(self.clone(), place))
    }

    /// The oldest of a user who has more than half, or else the oldest on which nobody was served.
    fn leaving(&self, open: &[Arc<Place>]) -> Option<usize> {
        let mut counts = HashMap::<&String, usize>::new();
        for user in open.iter().filter_map(|it| it.user.get()) {
            *counts.entry(user).or_default() += 1;
        }
        let mut counts = counts.into_iter().filter(|_| self.tells_users_apart);
        let greedy = counts.find(|(_, count)| *count > self.most / 2);
        open.iter()
            .position(|it| it.user.get() == greedy.map(|(user, _)| user))
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.0.open.lock().retain(|it| !Arc::ptr_eq(it, &self.1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strangers_and_who_has_most_make_room_and_nobody_else() {
        let seats = Arc::new(Seats {
            open: Mutex::default(),
            most: 4,
            has_proxy: false,
            tells_users_apart: true,
        });
        let take = |user: &str| {
            let seat = seats.take([127, 0, 0, 1].into())?;
            if !user.is_empty() {
                seat.1.user.get_or_init(|| user.to_owned());
            }
            Some(seat)
        };
        let users = || {
            let open = seats.open.lock();
            String::from_iter(open.iter().map(|it| it.user.get().map_or("?", String::as_str)))
        };
        let mut held = Vec::from(["", "e", "e", "e"].map(take));
        held.push(take("a"));
        assert_eq!(users(), "?eea");
        held.push(take("b"));
        assert_eq!(users(), "eeab");
        assert!(take("c").is_none());
        drop(held);
        assert_eq!(users(), "");
    }
}
