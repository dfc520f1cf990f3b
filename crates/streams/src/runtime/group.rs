//! A stream thread's membership, whichever protocol its group speaks. Heartbeats run on another thread.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::{Client, GroupMetadata};

use super::Shared;
use super::classic::Classic;
use super::streams_group::StreamsGroup;
use crate::assignment::Share;
use crate::config::Rebalancing;
use crate::error::Result;
use crate::processor::TaskId;

/// What a thread has to act on.
pub(super) enum Change {
    /// All that it is to have. It commits what it gives up, and then says [`Group::took`].
    Assigned(Share),
    /// Others may have its tasks already: nothing is to be committed.
    Lost,
}

/// What a thread has, and how far behind the state of each task is where that is known.
pub(super) struct Holdings {
    pub(super) share: Share,
    pub(super) lags: BTreeMap<TaskId, u64>,
}

pub(super) enum Group {
    Classic(Classic),
    Streams(StreamsGroup),
}

macro_rules! either {
    ($group:expr, $it:ident => $does:expr) => {
        match $group {
            Group::Classic($it) => $does,
            Group::Streams($it) => $does,
        }
    };
}

impl Group {
    /// Must be called inside the runtime that is to carry the heartbeats, with a client of that runtime.
    pub(super) fn start(shared: &Arc<Shared>, client: Client, thread: usize) -> Group {
        let named = shared.config.consumer.group_instance_id.as_ref();
        let instance_id = named.map(|name| format!("{name}-{}", thread + 1));
        match shared.config.rebalancing {
            Rebalancing::Classic => Group::Classic(Classic::start(shared, client, instance_id)),
            Rebalancing::Streams => Group::Streams(StreamsGroup::start(shared, client, instance_id)),
        }
    }

    /// What there is to act on; also says that the thread is alive.
    pub(super) fn try_next(&mut self) -> Result<Option<Change>> {
        either!(self, it => {
            while let Some(event) = it.member.try_next() {
                if let Some(change) = it.hear(event)? {
                    return Ok(Some(change));
                }
            }
            Ok(None)
        })
    }

    /// Waits for news, which need not be a change. May be dropped.
    pub(super) async fn next(&mut self) -> Result<Option<Change>> {
        either!(self, it => {
            let event = it.member.next().await;
            it.hear(event)
        })
    }

    /// The thread has this now, and no longer what it had before.
    pub(super) fn took(&mut self, before: &Share, now: &Share) {
        match self {
            Group::Classic(it) if !before.active.is_subset(&now.active) => it.ask_again(),
            Group::Classic(_) => {}
            Group::Streams(it) => it.owns(now),
        }
    }

    /// A commit was refused: the thread may be out of the group without having heard so.
    pub(super) fn doubt(&mut self) {
        if let Group::Classic(it) = self {
            it.ask_again();
        }
    }

    /// To be called a few times a second.
    pub(super) fn tend(&mut self, holdings: &Holdings) -> Result {
        either!(self, it => it.tend(holdings))
    }

    /// Whether [`Group::join`] is due. The thread commits first: it cannot for a while afterwards.
    pub(super) fn has_to_join(&self) -> bool {
        matches!(self, Group::Classic(it) if it.has_to_join())
    }

    pub(super) fn join(&mut self, holdings: &Holdings) -> Result {
        match self {
            Group::Classic(it) => it.join(holdings),
            Group::Streams(_) => Ok(()),
        }
    }

    /// Whether the group would take a commit, as far as the thread knows.
    pub(super) fn takes_commits(&self) -> bool {
        !matches!(self, Group::Classic(it) if it.is_joining())
    }

    pub(super) fn metadata(&self) -> GroupMetadata {
        either!(self, it => it.member.group_metadata())
    }

    /// Whether the thread has its assignment, and knows of none to come.
    pub(super) fn is_settled(&self) -> bool {
        either!(self, it => it.is_settled())
    }

    pub(super) async fn leave(self) {
        either!(self, it => it.member.leave().await);
    }
}
