//! The life of a share partition, as one task: it is loaded from the share coordinator, its changes are written there one
//! write after the other, its locks run out, and it ends when it is fenced, its state is another, or nobody reads it any
//! more and no dead letter waits.

use std::sync::Arc;
use std::time::Duration;

use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use coordinator::{EpochStart, ShareKey, ShareState};
use model::ErrorCode;
use node::share_state;
use replication::{Isolation, OffsetQuery, OffsetsRefused};
use share::{SharePartition, Write};
use tokio::time::{sleep, timeout};
use wire::messages::read_share_group_state::ReadShareGroupStateRequest;
use wire::messages::write_share_group_state::WriteShareGroupStateRequest;

use super::led::{Chore, LedShare};
use super::settings::beginning;
use super::{Refusal, SharePartitions, dead_letters};
use crate::coordinators::{StateRefused, ask_one};

/// After an attempt that failed, and may go well the next time.
const PAUSE: Duration = Duration::from_millis(200);

/// A share partition that writes nothing reads its state this often: a member that kept its session while it was out of the
/// group would otherwise miss a reset of the offsets.
const REREAD_MS: i64 = 10_000;

/// The leader epochs that a read reports. A state that is older than all of them is truncated at the oldest.
const EPOCHS_REPORTED: usize = 32;

/// Which initialization of the coordinator's state was loaded.
#[derive(Clone, Copy)]
struct Origin {
    state_epoch: i32,
    /// -1 from a coordinator that is Apache Kafka.
    group_log_end: i64,
}

impl Origin {
    fn may_be(self, other: Origin) -> bool {
        let ends = [self.group_log_end, other.group_log_end];
        self.state_epoch == other.state_epoch && (ends[0] == ends[1] || ends.contains(&-1))
    }
}

/// When a coordinator is missing, all its share partitions say so.
static FAILURES: LogLimit = LogLimit::new();

/// Takes a share partition out of the table, however its task ends.
struct Kept(Arc<SharePartitions>, Arc<LedShare>);

impl Drop for Kept {
    fn drop(&mut self) {
        let Kept(all, share) = self;
        all.table.lock().remove(share);
        share.end(Refusal::NOT_LEADER);
    }
}

/// See the module.
pub(super) async fn keep(all: Arc<SharePartitions>, share: Arc<LedShare>) {
    let _kept = Kept(all.clone(), share.clone());
    let why = match load(&all, &share).await {
        Err(why) => why,
        Ok(origin) => tokio::select! {
            why = write_changes(&all, &share, origin) => why,
            never = dead_letters::write_all(&all, &share) => match never {},
        },
    };
    // First, so that who is told and asks again at once finds another one.
    all.table.lock().remove(&share);
    share.end(why);
}

/// Fetches find nothing meanwhile: clients take a missing coordinator for fatal there.
async fn load(all: &Arc<SharePartitions>, share: &Arc<LedShare>) -> Result<Origin, Refusal> {
    loop {
        share.check()?;
        match try_load(all, share).await {
            Ok((partition, origin)) => {
                share.serve(partition);
                return Ok(origin);
            }
            Err(why) if may_pass(&why) && all.is_read_by(&share.group) => sleep(PAUSE).await,
            Err(why) => return Err(why),
        }
    }
}

async fn try_load(all: &Arc<SharePartitions>, share: &LedShare) -> Result<(SharePartition, Origin), Refusal> {
    let (stored, origin) = read(all, share).await?;
    let partition = match stored {
        Some(partition) => partition,
        None => SharePartition::beginning_at(
            find_beginning(share, beginning(&all.cluster.metadata.image(), &share.group)).await?,
        ),
    };
    Ok((partition, origin))
}

/// What the coordinator has, unless the group has not begun yet.
async fn read(
    all: &Arc<SharePartitions>,
    share: &LedShare,
) -> Result<(Option<SharePartition>, Origin), Refusal> {
    let epochs = share.log.epoch_starts(share.leader_epoch, EPOCHS_REPORTED);
    let epochs = epochs
        .ok_or(Refusal::NOT_LEADER)?
        .into_iter()
        .map(|it| EpochStart {
            leader_epoch: it.leader_epoch.0,
            start_offset: it.start_offset.0,
        });
    let receiver = ask_one::<ReadShareGroupStateRequest>(
        &all.errands,
        key(share),
        (share.leader_epoch.0, epochs.collect()),
    );
    let read = receiver.await.map_err(|_| Refusal::NOT_LEADER)?;
    let state: ShareState = read.map_err(|refused| told(share, "read", refused))?;
    let origin = Origin {
        state_epoch: state.state_epoch,
        group_log_end: state.group_log_end,
    };
    Ok((
        share_state::load(&state, &all.settings(&share.group).rules),
        origin,
    ))
}

async fn find_beginning(share: &LedShare, query: OffsetQuery) -> Result<i64, Refusal> {
    let (log, leader_epoch) = (share.log.clone(), share.leader_epoch);
    let look = move || {
        let find = |query| {
            let found = log.find_offset(query, Isolation::ReadUncommitted, Some(leader_epoch));
            found.map(|found| found.offset.0)
        };
        if !query.reads_records() {
            return find(query);
        }
        // Where no record is so young, the next one will be. The end is looked at first: one may come in between.
        let end = find(OffsetQuery::Latest)?;
        find(query).map(|found| if found < 0 { end } else { found })
    };
    match tokio::task::spawn_blocking(look).await {
        Ok(Ok(offset)) => Ok(offset),
        Ok(Err(OffsetsRefused::Leader(_))) | Err(_) => Err(Refusal::NOT_LEADER),
        Ok(Err(refused)) => Err(Refusal::new(refused.code(), refused)),
    }
}

/// Yields why there is no more to write.
async fn write_changes(all: &Arc<SharePartitions>, share: &Arc<LedShare>, origin: Origin) -> Refusal {
    let mut checked_ms = steady_ms();
    loop {
        let mut unsure = None;
        // Between two writes, so that the coordinator has all that counts here.
        if share.take_doubt() {
            match confirm(all, share, origin).await {
                Ok(()) => checked_ms = steady_ms(),
                Err(why) if may_pass(&why) && is_wanted(all, share) => {
                    unsure = Some(why);
                    sleep(PAUSE).await;
                    share.due.notify_one();
                }
                Err(why) => return why,
            }
        }
        let rules = all.settings(&share.group).rules;
        let (chore, expired) = match share.check().and_then(|()| share.chore(&rules)) {
            Ok(next) => next,
            Err(why) => return why,
        };
        Metrics::add(&all.counts.expired, expired.unsigned_abs());
        match chore {
            Chore::Write(id, change) => {
                // Nothing is written into a state that may be another group's.
                let outcome = match unsure {
                    Some(why) => Err(why),
                    None => write(all, share, origin, change).await,
                };
                match outcome {
                    Ok(()) => {
                        checked_ms = steady_ms();
                        share.written(id, &Ok(()), &rules);
                    }
                    Err(why) if may_pass(&why) && is_wanted(all, share) => {
                        share.written(id, &Err(why), &rules);
                        if !all.is_read_by(&share.group) {
                            share.doubt();
                        }
                        sleep(PAUSE).await;
                    }
                    Err(why) => return why,
                }
            }
            Chore::Rest {
                until_ms,
                has_letters,
            } => {
                if has_letters {
                    share.letters_due.notify_one();
                }
                if !has_letters && all.retire(share) {
                    return Refusal::NOT_LEADER;
                }
                let rest_ms = u64::try_from(until_ms.saturating_sub(steady_ms())).unwrap_or(0);
                let _ = timeout(Duration::from_millis(rest_ms), share.due.notified()).await;
                // Only letters keep it, and the group may be deleted meanwhile.
                let is_orphaned = has_letters && !all.is_read_by(&share.group);
                if is_orphaned || steady_ms() - checked_ms >= REREAD_MS {
                    share.doubt();
                }
            }
        }
    }
}

fn is_wanted(all: &SharePartitions, share: &LedShare) -> bool {
    all.is_read_by(&share.group) || !share.dead_letters(1).is_empty()
}

/// Fails where the state is another than was loaded and written. Epochs alone do not tell: a later group of the same name
/// counts them anew.
async fn confirm(all: &Arc<SharePartitions>, share: &LedShare, origin: Origin) -> Result<(), Refusal> {
    let is_same = match all.cluster.config.share_groups.keeps_state {
        true => {
            let (stored, now) = read(all, share).await?;
            now.may_be(origin) && share.confirm(|it| it.agrees_with(stored.as_ref()))
        }
        false => share.confirm(|_| true),
    };
    // Members ask again, and it is loaded anew.
    is_same.then_some(()).ok_or(Refusal::NOT_LEADER)
}

async fn write(
    all: &Arc<SharePartitions>,
    share: &LedShare,
    origin: Origin,
    write: Write,
) -> Result<(), Refusal> {
    let change = share_state::change(&write, origin.state_epoch, share.leader_epoch.0);
    let receiver =
        ask_one::<WriteShareGroupStateRequest>(&all.errands, key(share), (change, origin.group_log_end));
    let written = receiver.await.map_err(|_| Refusal::NOT_LEADER)?;
    written.map_err(|refused| told(share, "written", refused))
}

fn key(share: &LedShare) -> ShareKey {
    ShareKey {
        group: share.group.clone(),
        topic: share.id.topic_id,
        partition: share.id.index,
    }
}

/// Whether the state in memory still holds, and the same may go well later.
fn may_pass(why: &Refusal) -> bool {
    matches!(
        why.code,
        ErrorCode::CoordinatorNotAvailable | ErrorCode::OffsetNotAvailable
    )
}

/// What members are told of a refusal of the coordinator; the log says the rest.
fn told(share: &LedShare, what: &str, refused: StateRefused) -> Refusal {
    let code = match refused.code {
        // They ask again, and the state is read anew by whoever leads.
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => return Refusal::NOT_LEADER,
        ErrorCode::CoordinatorNotAvailable | ErrorCode::UnknownTopicOrPartition => refused.code,
        _ => ErrorCode::UnknownServerError,
    };
    let why = refused.message.as_deref().unwrap_or(refused.code.name());
    let why = format!("the share group state cannot be {what}: {why}");
    if let Some(left_out) = FAILURES.permit() {
        let partition = share.log.topic_partition();
        tracing::warn!(group = ?share.group, %partition, left_out, "{why}");
    }
    Refusal::new(code, why)
}
