//! Slows who guesses passwords: a few wrong ones are free, then each costs a pause.
//!
//! Counted by the client's address. Clients behind NAT, or behind a proxy that is not trusted, share one.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use axum::http::StatusCode;

use crate::Refusal;
use crate::cluster::Digest;

const COUNTED_MAX: usize = 4096;

/// Whose guesses are counted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Guesser<'a> {
    /// From one address at one name.
    At(Option<IpAddr>, &'a str),
    /// From one address with a password that was refused before.
    Repeating(Option<IpAddr>, Digest),
    /// From one address at whatever name.
    From(Option<IpAddr>),
}

impl Guesser<'_> {
    /// How many are free, and the pause for each further one.
    fn allowance(self) -> (u32, Duration) {
        match self {
            Guesser::At(..) | Guesser::Repeating(..) => (10, Duration::from_secs(3)),
            Guesser::From(_) => (100, Duration::from_millis(200)),
        }
    }
}

/// When each guesser's count is back at nothing.
#[derive(Debug, Default)]
pub(crate) struct Guesses {
    forgiven: HashMap<u64, Instant>,
    hasher: RandomState,
}

impl Guesses {
    pub(crate) fn check(&self, who: Guesser<'_>, now: Instant) -> Result<(), Refusal> {
        let (free, pause) = who.allowance();
        match self.forgiven.get(&self.hasher.hash_one(who)) {
            Some(at) if *at > now + pause * (free - 1) => Err(Refusal::new(
                StatusCode::TOO_MANY_REQUESTS,
                "too many failed authentication attempts; retry in a few seconds",
            )),
            _ => Ok(()),
        }
    }

    /// Before it is known to be wrong, or many at once would all be free.
    pub(crate) fn count(&mut self, who: Guesser<'_>, now: Instant) {
        if self.forgiven.len() >= COUNTED_MAX {
            self.forgiven.retain(|_, at| *at > now);
        }
        if self.forgiven.len() >= COUNTED_MAX
            && let Some((&least, _)) = self.forgiven.iter().min_by_key(|(_, at)| **at)
        {
            self.forgiven.remove(&least);
        }
        let at = self.forgiven.entry(self.hasher.hash_one(who)).or_insert(now);
        *at = now.max(*at) + who.allowance().1;
    }

    /// It was no wrong guess.
    pub(crate) fn take_back(&mut self, who: Guesser<'_>) {
        if let Some(at) = self.forgiven.get_mut(&self.hasher.hash_one(who)) {
            *at = at.checked_sub(who.allowance().1).unwrap_or(*at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_ten_wrong_guesses_each_costs_a_pause_at_that_address_alone() {
        let (mut guesses, now) = (Guesses::default(), Instant::now());
        let who = Guesser::At(Some([10, 0, 0, 1].into()), "ann");
        for _ in 0..10 {
            guesses.check(who, now).unwrap();
            guesses.count(who, now);
        }
        assert!(guesses.check(who, now).is_err());
        assert!(guesses.check(Guesser::At(None, "ann"), now).is_ok());
        let later = now + Duration::from_secs(3);
        guesses.check(who, later).unwrap();
        guesses.count(who, later);
        assert!(guesses.check(who, later).is_err());
        guesses.take_back(who);
        assert!(guesses.check(who, later).is_ok());
    }
}
