//! Changes: planned without changing anything, then applied as they were planned. Each file has both halves of some of them.
//!
//! Those of schemas are the console's: they go through the registry.

mod access;
mod basis;
mod groups;
mod line;
mod moves;
mod settings;
mod topics;

use std::fmt::Display;

use client::{Client, ClientError};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use crate::asking::refusal;
use crate::{Applied, Change, Plan, ResetTo, Step};
pub use basis::Basis;
pub use line::{bootstrap_option, quoted};

type Planned = Result<Plan, ClientError>;
type Done = Result<Applied, ClientError>;

/// The most things that one change may name.
const NAMED_MAX: usize = 10_000;

/// Says what a change would do, or why it cannot be done.
pub fn plan<'a>(client: &'a Client, change: &'a Change) -> BoxFuture<'a, Planned> {
    if let Err(error) = check(change) {
        return std::future::ready(Err(error)).boxed();
    }
    match change {
        Change::CreateTopic {
            topic,
            partitions,
            replication_factor,
            settings,
        } => topics::plan_create(
            client,
            topics::new(topic, *partitions, *replication_factor, settings),
        )
        .boxed(),
        Change::CloneTopic { from, topic } => topics::plan_clone(client, from, topic).boxed(),
        Change::AddPartitions { topic, partitions } => topics::plan_grow(client, topic, *partitions).boxed(),
        Change::EmptyTopic {
            topic,
            partitions,
            before,
            ..
        } => topics::plan_empty(client, topic, partitions.as_deref(), *before).boxed(),
        Change::DeleteTopics { topics, .. } => topics::plan_delete(client, topics).boxed(),
        Change::AlterSettings { owner, settings } => settings::plan(client, owner, settings).boxed(),
        Change::ResetOffsets { group, topics, to } => groups::plan_reset(client, group, topics, to).boxed(),
        Change::DeleteGroups { groups } => groups::plan_delete(client, groups).boxed(),
        Change::DeleteOffsets { group, topics } => groups::plan_forget(client, group, topics).boxed(),
        Change::AbortHanging {
            topic,
            partition,
            start_offset,
        } => groups::plan_abort(client, topic, *partition, *start_offset).boxed(),
        Change::EndTransaction { id } => groups::plan_end(client, id).boxed(),
        Change::SetUser { user, .. } => access::plan_user(client, user).boxed(),
        Change::DeleteUsers { users } => access::plan_delete_users(client, users).boxed(),
        Change::CreateAcls { acls } => access::plan_create_acls(client, acls).boxed(),
        Change::DeleteAcls { acls } => access::plan_delete_acls(client, acls).boxed(),
        Change::AlterQuota { entity, values } => access::plan_quota(client, entity, values).boxed(),
        Change::ElectLeaders { topics } => moves::plan_elect(client, topics).boxed(),
        Change::MoveReplicas { moves, throttle } => moves::plan_move(client, moves, *throttle).boxed(),
        Change::CancelMoves { topics } => moves::plan_cancel(client, topics).boxed(),
        Change::RegisterSchema { .. } | Change::SetCompatibility { .. } | Change::DeleteSubject { .. } => {
            std::future::ready(Err(refusal("schema changes require the schema registry"))).boxed()
        }
    }
}

/// Does the `change` of a plan. It should be run to its end: some changes take several requests.
pub fn apply<'a>(client: &'a Client, change: &'a Change) -> BoxFuture<'a, Done> {
    if let Err(error) = check(change) {
        return std::future::ready(Err(error)).boxed();
    }
    match change {
        Change::CreateTopic {
            topic,
            partitions,
            replication_factor,
            settings,
        } => topics::create(
            client,
            topics::new(topic, *partitions, *replication_factor, settings),
        )
        .boxed(),
        Change::AddPartitions { topic, partitions } => topics::grow(client, topic, *partitions).boxed(),
        Change::EmptyTopic {
            topic,
            exact: Some(exact),
            ..
        } => topics::empty(client, topic, exact).boxed(),
        Change::DeleteTopics {
            topics,
            ids: Some(ids),
        } => topics::delete(client, topics, ids).boxed(),
        Change::AlterSettings { owner, settings } => settings::alter(client, owner, settings).boxed(),
        Change::ResetOffsets {
            group,
            to: ResetTo::Exact { offsets },
            ..
        } => groups::reset(client, group, offsets).boxed(),
        Change::DeleteGroups { groups } => groups::delete(client, groups).boxed(),
        Change::DeleteOffsets { group, topics } => groups::forget(client, group, topics).boxed(),
        Change::AbortHanging {
            topic,
            partition,
            start_offset,
        } => groups::abort(client, topic, *partition, *start_offset).boxed(),
        Change::EndTransaction { id } => groups::end(client, id).boxed(),
        Change::SetUser { user, password } => access::set_user(client, user, password).boxed(),
        Change::DeleteUsers { users } => access::delete_users(client, users).boxed(),
        Change::CreateAcls { acls } => access::create_acls(client, acls).boxed(),
        Change::DeleteAcls { acls } => access::delete_acls(client, acls).boxed(),
        Change::AlterQuota { entity, values } => access::alter_quota(client, entity, values).boxed(),
        Change::ElectLeaders { topics } if !topics.is_empty() => moves::elect(client, topics).boxed(),
        Change::MoveReplicas { moves, throttle } => moves::begin(client, moves, *throttle).boxed(),
        Change::CancelMoves { topics } if !topics.is_empty() => moves::cancel(client, topics).boxed(),
        _ => std::future::ready(Err(refusal(
            "this change requires a plan; plan it first, then apply the plan's `change`",
        )))
        .boxed(),
    }
}

/// Refuses lists that are too long, or empty where that means nothing.
fn check(change: &Change) -> Result<(), ClientError> {
    let (count, least) = match change {
        Change::DeleteTopics { topics: names, .. }
        | Change::DeleteOffsets { topics: names, .. }
        | Change::DeleteGroups { groups: names }
        | Change::DeleteUsers { users: names } => (names.len(), 1),
        Change::ResetOffsets {
            to: ResetTo::Exact { offsets },
            ..
        } => (offsets.len().min(1), 1),
        Change::ResetOffsets { topics, .. }
        | Change::ElectLeaders { topics }
        | Change::CancelMoves { topics } => (topics.len(), 0),
        Change::CreateTopic { settings, .. } => (settings.len(), 0),
        Change::AlterSettings { settings, .. } => (settings.len(), 1),
        Change::CreateAcls { acls } | Change::DeleteAcls { acls } => (acls.len(), 1),
        Change::AlterQuota { values, .. } => (values.len(), 1),
        Change::MoveReplicas { moves, .. } => (moves.len(), 1),
        _ => (0, 0),
    };
    match count {
        _ if count < least => Err(refusal("the change is empty; specify at least one item")),
        0..=NAMED_MAX => Ok(()),
        _ => Err(refusal(format!(
            "the change exceeds the limit of {NAMED_MAX} items; split it into smaller changes"
        ))),
    }
}

impl Plan {
    /// One without steps so far, that loses nothing.
    pub fn new(title: String, command: String, change: Change) -> Plan {
        Plan {
            title,
            steps: Vec::new(),
            offsets: Vec::new(),
            warnings: Vec::new(),
            is_destructive: false,
            command,
            change,
        }
    }

    /// Adds a step.
    pub fn step(&mut self, what: String, before: Option<String>, after: Option<String>) {
        self.steps.push(Step { what, before, after });
    }
}

impl Applied {
    /// All was done.
    pub fn whole(message: String) -> Applied {
        Applied {
            message,
            failures: Vec::new(),
        }
    }
}

/// What came of the parts of a change.
#[derive(Default)]
struct Tally {
    done: usize,
    failures: Vec<ClientError>,
}

impl Tally {
    fn note(&mut self, outcome: Result<(), ClientError>) {
        match outcome {
            Ok(()) => self.done += 1,
            Err(error) => self.failures.push(error),
        }
    }

    /// Notes a broker's answer about a part.
    fn answer(&mut self, what: &dyn Display, outcome: Result<(), client::BrokerError>) {
        self.note(outcome.map_err(|error| crate::asking::about(what, error)));
    }

    /// Where nothing was done, the first failure is that of the whole.
    fn end(self, did: &str, thing: &str) -> Done {
        match self.failures.first() {
            Some(first) if self.done == 0 => Err(first.clone()),
            _ => Ok(Applied {
                message: format!("{did} {}", model::counted(self.done, thing)),
                failures: crate::asking::texts(&self.failures),
            }),
        }
    }
}

/// `topic orders`, or `3 topics`.
fn named(names: &[String], thing: &str) -> String {
    match names {
        [one] => format!("{thing} {one}"),
        _ => model::counted(names.len(), thing),
    }
}

fn each_once(names: &[String]) -> Vec<String> {
    let mut names = names.to_vec();
    names.sort();
    names.dedup();
    names
}
