//! Whether the coordinator's state of a share partition is still the one that was loaded, and for whom that is sure.
//!
//! A session that takes the partition up gets nothing until the state was read again after it came. It holds up nobody who was
//! there before: sessions may come faster than reads end.

/// When a session has last taken up partitions, counted over all sessions of the broker.
pub(crate) type Came = u64;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Trust {
    /// The last session that came.
    newest: Came,
    /// The last that had come when the read under way was begun.
    asked: Came,
    /// The same of the last read that agreed.
    sure: Came,
    /// The keeper itself wants a read. It says so between two.
    is_doubted: bool,
}

impl Trust {
    pub(super) fn taken_up(&mut self, came: Came) {
        self.newest = self.newest.max(came);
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
    pub(super) fn serves(&self, came: Came) -> bool {
        came.min(self.newest) <= self.sure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_that_is_opened_during_each_read_holds_up_nobody_else() {
        let mut trust = Trust::default();
        trust.taken_up(1);
        for came in 1..9 {
            assert!(trust.begin_read());
            trust.taken_up(came + 1);
            assert!(trust.serves(came - 1) && !trust.serves(came));
            trust.confirm();
            assert!(trust.serves(came) && !trust.serves(came + 1));
        }
        assert!(trust.begin_read());
        trust.confirm();
        // Also one that has taken up other partitions since.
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
