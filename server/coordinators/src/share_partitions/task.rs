//! The task that carries out the commands of one [`ShareLeader`](node::share::ShareLeader). Kafka: `SharePartition`'s calls of
//! the `Persister`.

use std::sync::Arc;
use std::time::Duration;

use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use coordinator::ShareKey;
use model::ErrorCode;
use node::share::{Command, Context, Outcome, epoch_starts};
use replication::{Isolation, OffsetQuery, OffsetsRefused};
use tokio::time::{sleep, timeout};
use wire::messages::read_share_group_state::ReadShareGroupStateRequest;
use wire::messages::write_share_group_state::WriteShareGroupStateRequest;

use super::led::LedShare;
use super::settings::beginning;
use super::{Refusal, SharePartitions, dead_letters};
use crate::coordinators::{StateApi, ask_one};

/// When a coordinator is missing, all its share partitions say so.
static FAILURES: LogLimit = LogLimit::new();

/// Removes a share partition from the table, however its task ends.
struct Loaded(Arc<SharePartitions>, Arc<LedShare>);

impl Drop for Loaded {
    fn drop(&mut self) {
        let Loaded(all, share) = self;
        all.table.lock().remove(share);
        share.end(Refusal::NOT_LEADER);
    }
}

/// Runs until the share partition ends or is unloaded.
pub(super) async fn run(all: Arc<SharePartitions>, share: Arc<LedShare>) {
    let _loaded = Loaded(all.clone(), share.clone());
    tokio::select! {
        () = drive(&all, &share) => {}
        never = dead_letters::write_all(&all, &share) => match never {},
    }
}

async fn drive(all: &Arc<SharePartitions>, share: &Arc<LedShare>) {
    let millis = |ms: i64| Duration::from_millis(u64::try_from(ms).unwrap_or(0));
    let mut outcome = Outcome::Done;
    loop {
        outcome = match step(all, share, outcome) {
            Command::Read => match share.log.epoch_starts(share.leader_epoch) {
                Some(starts) => {
                    let asked = (share.leader_epoch.0, epoch_starts(&starts));
                    let read = ask::<ReadShareGroupStateRequest>(all, share, "read", asked).await;
                    read.map_or_else(Outcome::Failed, Outcome::Read)
                }
                None => Outcome::Failed(Refusal::NOT_LEADER),
            },
            Command::FindStart => {
                let query = beginning(&all.cluster.metadata.image(), &share.group);
                find_start(share, query)
                    .await
                    .map_or_else(Outcome::Failed, Outcome::Start)
            }
            Command::Write(change, group_log_end) => {
                let written =
                    ask::<WriteShareGroupStateRequest>(all, share, "written", (change, group_log_end));
                written.await.map_or_else(Outcome::Failed, |()| Outcome::Done)
            }
            Command::Backoff(pause_ms) => {
                sleep(millis(pause_ms)).await;
                Outcome::Done
            }
            Command::Idle(_) if share.dead_letters(1).is_empty() && all.retire(share) => return,
            Command::Idle(until_ms) => {
                let _ = timeout(millis(until_ms - steady_ms()), share.due.notified()).await;
                Outcome::Done
            }
            Command::End => return,
        };
    }
}

fn step(all: &SharePartitions, share: &LedShare, outcome: Outcome<Refusal>) -> Command {
    let rules = &all.settings(&share.group).rules;
    let has_sessions = all.table.lock().sessions.has_group(&share.group);
    let context = Context {
        rules,
        has_sessions,
        keeps_state: all.cluster.config.share_groups.keeps_state,
    };
    let command = share.with(|leader| {
        let command = leader.step(steady_ms(), outcome, context);
        Metrics::add(&all.counts.expired, leader.woken.expired.unsigned_abs());
        command
    });
    // Only now, so that a completed write is reported even if the leader has changed meanwhile.
    share.check().map_or(Command::End, |()| command)
}

async fn find_start(share: &LedShare, query: OffsetQuery) -> Result<i64, Refusal> {
    if !query.reads_records() {
        return find(share, query).await;
    }
    // Without a record that recent, the next one will be. The end is read first, since one may arrive in between.
    let end = find(share, OffsetQuery::Latest).await?;
    Ok(Some(find(share, query).await?)
        .filter(|found| *found >= 0)
        .unwrap_or(end))
}

async fn find(share: &LedShare, query: OffsetQuery) -> Result<i64, Refusal> {
    /// How long a lookup waits for the bucket.
    const REMOTE_TIMEOUT: Duration = Duration::from_secs(30);
    let (log, leader_epoch) = (share.log.clone(), share.leader_epoch);
    let look = move || log.find_offset(query, Isolation::ReadUncommitted, Some(leader_epoch));
    match tokio::task::spawn_blocking(look).await {
        Ok(Ok(found)) => Ok(found.offset.0),
        Ok(Err(OffsetsRefused::Leader(_))) | Err(_) => Err(Refusal::NOT_LEADER),
        Ok(Err(OffsetsRefused::InTier(lookup))) => {
            let found = timeout(REMOTE_TIMEOUT, share.log.clone().find_in_tier(*lookup)).await;
            // This code is retried here. Java's share consumer throws on REQUEST_TIMED_OUT.
            let found = found.unwrap_or(Err(ErrorCode::OffsetNotAvailable));
            found
                .map(|it| it.offset.0)
                .map_err(|code| Refusal::new(code, "cannot find the start offset in remote storage"))
        }
        Ok(Err(refused)) => Err(Refusal::new(refused.code(), refused)),
    }
}

/// Sends a request to the share coordinator. Members see only the errors that they can act on; the log has the rest.
async fn ask<A: StateApi>(
    all: &SharePartitions,
    share: &LedShare,
    what: &str,
    asked: A::Asked,
) -> Result<A::Answered, Refusal> {
    let key = ShareKey {
        group: share.group.clone(),
        topic: share.id.topic_id,
        partition: share.id.index,
    };
    let result = ask_one::<A>(&all.persister, key, asked).await;
    result.map_err(|_| Refusal::NOT_LEADER)?.map_err(|refused| {
        let code = match refused.code {
            ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => return refused,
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
    })
}
