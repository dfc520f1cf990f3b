//! How much that costs memory for long may be open at once, for each user and in all.

use std::collections::HashMap;
use std::sync::Arc;

use axum::http::StatusCode;
use parking_lot::Mutex;

use crate::Refusal;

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
}

impl Costly {
    /// For one user, in all, and its name.
    fn bounds(self) -> (usize, usize, &'static str) {
        match self {
            Costly::Stream => (16, 64, "streams"),
            Costly::Scan => (8, 16, "searches"),
            Costly::Consumer => (64, 256, "consumers"),
            Costly::Query => (2, 4, "queries"),
        }
    }
}

/// What is open, by kind and user.
#[derive(Clone, Debug, Default)]
pub(crate) struct Permits(Arc<Mutex<HashMap<Holder, usize>>>);

type Holder = (Costly, String);

/// Counts until it is dropped.
#[derive(Debug)]
#[must_use = "it counts only while it is kept"]
pub struct Permit {
    of: Permits,
    holder: Holder,
}

impl Permits {
    pub(crate) fn take(&self, kind: Costly, user: &str) -> Result<Permit, Refusal> {
        let (each, all, name) = kind.bounds();
        let holder = (kind, user.to_owned());
        let mut open = self.0.lock();
        if open.get(&holder).is_some_and(|own| *own >= each) {
            let message = format!("you have {each} {name} open; end one of them first");
            return Err(Refusal::new(StatusCode::TOO_MANY_REQUESTS, message));
        }
        let of_kind = open.iter().filter(|((it, _), _)| *it == kind);
        if of_kind.map(|(_, count)| count).sum::<usize>() >= all {
            let message = format!("{all} {name} are open here; try again later");
            return Err(Refusal::new(StatusCode::TOO_MANY_REQUESTS, message));
        }
        *open.entry(holder.clone()).or_default() += 1;
        let of = self.clone();
        Ok(Permit { of, holder })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut open = self.of.0.lock();
        match open.get_mut(&self.holder) {
            Some(count) if *count > 1 => *count -= 1,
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
        let take = |user| permits.take(Costly::Query, user);
        let mut held = vec![take("a").unwrap(), take("a").unwrap()];
        assert!(take("a").is_err());
        held.extend([take("b").unwrap(), take("b").unwrap()]);
        assert!(take("c").is_err());
        assert!(permits.take(Costly::Scan, "a").is_ok());
        held.pop();
        assert!(take("c").is_ok());
        drop(held);
        assert!(permits.0.lock().is_empty());
    }
}
