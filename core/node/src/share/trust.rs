//! For which share sessions the stored state is known to be the one that was loaded. Kafka has no counterpart.
//!
//! A session that adds the partition gets nothing until the state was read again. It does not delay earlier sessions: new ones may
//! arrive faster than reads complete.

/// When a session last added partitions, counted over all sessions of the broker.
pub type SessionOrder = u64;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Trust {
    /// The last session that joined.
    newest: SessionOrder,
    /// The last that had joined when the current read began.
    asked: SessionOrder,
    /// The same of the last read that agreed.
    sure: SessionOrder,
    /// A read is wanted without a new session. Set between two reads.
    is_doubted: bool,
}

impl Trust {
    pub(super) fn join(&mut self, session: SessionOrder) {
        self.newest = self.newest.max(session);
    }

    pub(super) fn doubt(&mut self) {
        self.is_doubted = true;
    }

    /// Whether the state is to be read again, which the caller does now.
    pub(super) fn begin_read(&mut self) -> bool {
        self.asked = self.newest;
        self.is_doubted || self.sure < self.newest
    }

    /// What was read agrees.
    pub(super) fn confirm(&mut self) {
        (self.sure, self.is_doubted) = (self.asked, false);
    }

    /// Whether a session may be given records.
    pub(super) fn serves(&self, session: SessionOrder) -> bool {
        session.min(self.newest) <= self.sure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_that_is_opened_during_each_read_holds_up_nobody_else() {
        let mut trust = Trust::default();
        trust.join(1);
        for session in 1..9 {
            assert!(trust.begin_read());
            trust.join(session + 1);
            assert!(trust.serves(session - 1) && !trust.serves(session));
            trust.confirm();
            assert!(trust.serves(session) && !trust.serves(session + 1));
        }
        assert!(trust.begin_read());
        trust.confirm();
        // Also one that has added other partitions since.
        assert!(trust.serves(20) && !trust.begin_read());
    }

    #[test]
    fn a_doubt_stays_until_a_read_agrees() {
        let mut trust = Trust::default();
        trust.doubt();
        for _ in 0..2 {
            assert!(trust.begin_read());
        }
        trust.confirm();
        assert!(!trust.begin_read());
    }
}
