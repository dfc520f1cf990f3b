//! How much that costs memory for long may be open at once, for each user and in all.

use std::collections::HashMap;
use std::sync::Arc;

use axum::http::StatusCode;
use parking_lot::Mutex;

use crate::{BODY_MAX, Refusal};

/// What is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Costly {
    /// Events that go on until the caller leaves.
    Stream,
    /// A read through records, which ends.
    Scan,
    /// A consumer that stays between requests.
    Consumer,
    /// A query in SQL.
    Query,
    /// A change that goes to its end though its caller leaves.
    Change,
}

/// Of what is held in memory, so much is not counted: the bound of connections bounds its sum.
const FREE_BYTES: usize = 256 << 10;

/// What a permit is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Counted {
    Open(Costly),
    /// Records that were fetched, requests that were parsed, answers that are not read yet.
    Held,
    /// The bodies of requests, whose sum has a bound of its own.
    Sent,
}

impl Costly {
    /// For one user, in all, and its name.
    fn bounds(self) -> (usize, usize, &'static str) {
        match self {
            Costly::Stream => (16, 64, "event streams"),
            Costly::Scan => (8, 16, "searches"),
            Costly::Consumer => (64, 256, "consumers"),
            Costly::Query => (2, 4, "queries"),
            Costly::Change => (8, 32, "changes"),
        }
    }
}

impl Counted {
    /// Why no more is let in, where a user has `own` and all have `together`. Who is let in may go beyond a bound, once:
    /// nothing is too large to be had alone.
    fn lack(self, own: usize, together: usize) -> Option<String> {
        let (each, all) = match self {
            Counted::Open(kind) => (kind.bounds().0, kind.bounds().1),
            Counted::Held => (96 << 20, 320 << 20),
            Counted::Sent => (2 * BODY_MAX, usize::MAX),
        };
        Some(match self {
            _ if own < each && together < all => return None,
            Counted::Open(kind) if own >= each => {
                format!(
                    "limit of {each} concurrent {} per user reached; close one first",
                    kind.bounds().2
                )
            }
            Counted::Open(kind) => format!("server limit of {all} {} reached; retry later", kind.bounds().2),
            _ if own >= each => "per-user memory limit reached; close some of your requests".to_owned(),
            _ => "server memory limit for requests reached; retry later".to_owned(),
        })
    }
}

/// What is open, by kind and user.
#[derive(Clone, Debug, Default)]
pub(crate) struct Permits(Arc<Mutex<HashMap<Holder, usize>>>);

type Holder = (Counted, String);

/// Counts until it is dropped.
#[derive(Debug)]
#[must_use = "it counts only while it is kept"]
pub struct Permit {
    of: Permits,
    holder: Holder,
    amount: usize,
}

impl Permits {
    pub(crate) fn take(&self, kind: Counted, user: &str, amount: usize) -> Result<Permit, Refusal> {
        let mut permit = Permit {
            of: self.clone(),
            holder: (kind, user.to_owned()),
            amount: 0,
        };
        if kind != Counted::Held || amount > FREE_BYTES {
            permit.grow(amount)?;
        }
        Ok(permit)
    }
}

impl Permit {
    pub(crate) fn grow(&mut self, amount: usize) -> Result<(), Refusal> {
        let (mut open, kind) = (self.of.0.lock(), self.holder.0);
        let own = open.get(&self.holder).copied().unwrap_or(0);
        let of_kind = open.iter().filter(|((it, _), _)| *it == kind);
        if let Some(lack) = kind.lack(own, of_kind.map(|(_, count)| count).sum()) {
            return Err(Refusal::new(StatusCode::TOO_MANY_REQUESTS, lack));
        }
        open.insert(self.holder.clone(), own + amount);
        self.amount += amount;
        Ok(())
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut open = self.of.0.lock();
        match open.get_mut(&self.holder) {
            Some(count) if *count > self.amount => *count -= self.amount,
            _ => drop(open.remove(&self.holder)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_user_cannot_take_all_and_what_ends_makes_room() {
        let permits = Permits::default();
        let take = |user| permits.take(Counted::Open(Costly::Query), user, 1);
        let mut held = vec![take("a").unwrap(), take("a").unwrap()];
        assert!(take("a").is_err());
        held.extend([take("b").unwrap(), take("b").unwrap()]);
        assert!(take("c").is_err());
        assert!(permits.take(Counted::Open(Costly::Scan), "a", 1).is_ok());
        held.pop();
        assert!(take("c").is_ok());
        drop(held);
        assert!(permits.0.lock().is_empty());
    }

    #[test]
    fn who_holds_much_memory_gets_no_more_but_little_things() {
        let permits = Permits::default();
        let hold = |user, bytes| permits.take(Counted::Held, user, bytes);
        let much = hold("a", 100 << 20).unwrap();
        assert!(hold("a", 1 << 20).is_err() && hold("a", 1000).is_ok() && hold("b", 1 << 20).is_ok());
        assert!(hold("a", 1 << 20).is_err());
        let _more = hold("b", 220 << 20).unwrap();
        assert!(hold("c", 1 << 20).is_err());
        drop(much);
        assert!(hold("a", 1 << 20).is_ok());
    }
}
