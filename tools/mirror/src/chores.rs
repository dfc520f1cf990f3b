//! What follows the records from time to time: where logs begin, the offsets of groups, and rules of access.

use std::collections::{BTreeMap, BTreeSet};

use client::{BrokerError, ClientError, CommittedOffset, ListedGroup, RecordsToDelete};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use model::acl::{EVERYBODY, Filter, PatternFilter, PatternType, Permission, ResourceType, Rule, WILDCARD};
use model::{ErrorCode, TopicPartition};

use crate::partition::PartitionCopy;
use crate::progress::{Notice, NoticeKind};
use crate::selection::{Names, Selection};
use crate::{Mirror, MirrorError};

/// The groups that are asked about at once.
const GROUPS_AT_ONCE: usize = 16;
/// The rules of one request.
const RULES_AT_A_TIME: usize = 1000;

type Offsets = BTreeMap<TopicPartition, CommittedOffset>;

/// What a round has to go by.
#[derive(Debug)]
pub(crate) struct Chores {
    /// Where the copies end.
    ends: BTreeMap<TopicPartition, i64>,
    /// Where those have to begin that do not yet.
    starts: BTreeMap<TopicPartition, RecordsToDelete>,
    topics: BTreeSet<String>,
    /// The rules that the round before has copied.
    rules: Vec<Rule>,
}

impl Chores {
    pub(crate) fn of(copies: &BTreeMap<TopicPartition, PartitionCopy>, rules: Vec<Rule>) -> Chores {
        let (mut ends, mut starts) = (BTreeMap::new(), BTreeMap::new());
        for (partition, copy) in copies {
            let Some(end) = copy.copied_end() else { continue };
            ends.insert(partition.clone(), end);
            let start = copy.source_start.min(end);
            if start > copy.target_start {
                starts.insert(partition.clone(), RecordsToDelete::Before(start));
            }
        }
        let topics = copies.keys().map(|it| it.topic.to_string()).collect();
        Chores {
            ends,
            starts,
            topics,
            rules,
        }
    }
}

/// What a round has done.
#[derive(Debug, Default)]
pub(crate) struct Done {
    pub(crate) starts: Vec<(TopicPartition, i64)>,
    pub(crate) groups: usize,
    pub(crate) acls: usize,
    /// The rules that are copied, unless that has failed.
    pub(crate) rules: Option<Vec<Rule>>,
    pub(crate) notices: Vec<Notice>,
    /// A failure that another round may not have.
    pub(crate) waits_for: Option<String>,
}

impl Done {
    fn failed(&mut self, about: &str, what: &str, error: &MirrorError) {
        let text = format!("{what}: {error}");
        let kind = match error {
            MirrorError::Source(cause) | MirrorError::Target(cause) if cause.is_retriable() => {
                self.waits_for.get_or_insert_with(|| format!("{about}: {text}"));
                NoticeKind::Remark
            }
            _ => NoticeKind::Missed,
        };
        self.notices.push(Notice::new(kind, about, text));
    }
}

/// How a group stands after a round.
enum Group {
    /// It has no offsets in the copies.
    Elsewhere,
    Copied,
    /// It was reset at the source, or has read on at the target.
    Ahead,
}

fn at_target(what: &TopicPartition, error: BrokerError) -> MirrorError {
    let what = what.to_string().into();
    MirrorError::Target(ClientError::Broker { what, error })
}

impl Mirror {
    pub(crate) async fn do_chores(&self, chores: Chores) -> Done {
        let mut done = Done::default();
        let groups = self.chosen_groups().await.unwrap_or_else(|error| {
            done.failed("groups", "cannot mirror offsets", &error);
            Vec::new()
        });
        let named = self.selection.groups.named.iter();
        for name in named.filter(|name| !groups.iter().any(|group| group.id == **name)) {
            let text = "not found on the source".to_owned();
            done.notices
                .push(Notice::new(NoticeKind::Remark, format!("group {name}"), text));
        }
        if self.selection.copies_acls {
            match self.copy_rules(&chores, &groups).await {
                Ok(rules) => (done.acls, done.rules) = (rules.len(), Some(rules)),
                Err(error) => done.failed("ACLs", "not mirrored", &error),
            }
        }
        let mut copying = Vec::new();
        for group in &groups {
            let copied = self.copy_group(group, &chores.ends);
            copying.push(async move { (format!("group {}", group.id), copied.await) }.boxed());
        }
        let mut copying = stream::iter(copying).buffered(GROUPS_AT_ONCE);
        while let Some((about, outcome)) = copying.next().await {
            match outcome {
                Ok(Group::Elsewhere) => {}
                Ok(Group::Copied) => done.groups += 1,
                Ok(Group::Ahead) => {
                    let text = "committed offsets are ahead on the target and were not rewound";
                    done.notices
                        .push(Notice::new(NoticeKind::Remark, about, text.to_owned()));
                    done.groups += 1;
                }
                Err(error) => done.failed(&about, "cannot mirror offsets", &error),
            }
        }
        if !chores.starts.is_empty() {
            self.move_starts(&chores.starts, &mut done).await;
        }
        done
    }

    async fn move_starts(&self, starts: &BTreeMap<TopicPartition, RecordsToDelete>, done: &mut Done) {
        const WHAT: &str = "cannot delete records that the source has deleted";
        let outcomes = match self.target.delete_records(starts).await {
            Ok(outcomes) => outcomes,
            Err(error) => return done.failed("topics", WHAT, &MirrorError::Target(error)),
        };
        for (partition, outcome) in outcomes {
            match (outcome, starts.get(&partition)) {
                (Ok(start), _) => done.starts.push((partition, start)),
                // A topic that is only compacted keeps its start.
                (Err(error), Some(RecordsToDelete::Before(start)))
                    if error.code == ErrorCode::PolicyViolation =>
                {
                    done.starts.push((partition, *start));
                }
                (Err(error), _) => done.failed(&partition.to_string(), WHAT, &at_target(&partition, error)),
            }
        }
    }

    async fn chosen_groups(&self) -> Result<Vec<ListedGroup>, MirrorError> {
        if self.selection.groups.is_none() {
            return Ok(Vec::new());
        }
        let mut groups = self
            .source
            .list_groups(&[], &[])
            .await
            .map_err(MirrorError::Source)?;
        groups.retain(|group| self.selection.groups.has(&group.id));
        Ok(groups)
    }

    /// Moves a group forward at the target.
    async fn copy_group(
        &self,
        group: &ListedGroup,
        ends: &BTreeMap<TopicPartition, i64>,
    ) -> Result<Group, MirrorError> {
        let mut wanted = offsets_of(&self.source, group)
            .await
            .map_err(MirrorError::Source)?;
        wanted.retain(|partition, committed| {
            let Some(&end) = ends.get(partition) else {
                return false;
            };
            // The target counts its own epochs: a consumer would take one of the source's for a truncation.
            (committed.offset, committed.leader_epoch) = (committed.offset.min(end), -1);
            true
        });
        if wanted.is_empty() {
            return Ok(Group::Elsewhere);
        }
        let has = offsets_of(&self.target, group)
            .await
            .map_err(MirrorError::Target)?;
        let mut both = wanted
            .iter()
            .filter_map(|(partition, it)| Some((has.get(partition)?, it)));
        let stands = match both.any(|(has, it)| has.offset > it.offset) {
            true => Group::Ahead,
            false => Group::Copied,
        };
        wanted.retain(|partition, it| has.get(partition).is_none_or(|has| has.offset < it.offset));
        if wanted.is_empty() {
            return Ok(stands);
        }
        // The coordinator itself refuses while the group has members: a look beforehand could be out of date.
        let outcomes = if is_share(group) {
            let starts = wanted
                .into_iter()
                .map(|(partition, it)| (partition, it.offset))
                .collect();
            self.target.alter_share_offsets(&group.id, &starts).await
        } else {
            self.target.alter_offsets(&group.id, &wanted).await
        };
        let outcomes = outcomes.map_err(|error| match error.code() {
            Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup | ErrorCode::RebalanceInProgress) => {
                MirrorError::Refused("the group has active members on the target".to_owned())
            }
            _ => MirrorError::Target(error),
        })?;
        for (partition, outcome) in outcomes {
            outcome.map_err(|error| at_target(&partition, error))?;
        }
        Ok(stands)
    }

    /// Adds the rules that the target lacks, and removes those that the source has dropped since the round before.
    async fn copy_rules(&self, chores: &Chores, groups: &[ListedGroup]) -> Result<Vec<Rule>, MirrorError> {
        let all: BTreeSet<Rule> = match self.source.describe_acls(&Filter::default()).await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(Vec::new()),
            rules => rules.map_err(MirrorError::Source)?.into_iter().collect(),
        };
        let groups = groups.iter().map(|group| group.id.clone()).collect();
        let is_chosen = |rule: &&Rule| is_chosen(rule, &self.selection, &chores.topics, &groups);
        let (kept, mut dropped): (Vec<&Rule>, Vec<&Rule>) =
            chores.rules.iter().partition(|it| all.contains(it));
        let mut wanted: BTreeSet<&Rule> = all.iter().filter(is_chosen).chain(kept).collect();
        // A grant may reach beyond what is chosen, and must not come without its exceptions there.
        let is_needed = |denial: &&Rule| {
            denial.permission == Permission::Deny && wanted.iter().any(|it| narrows(denial, it))
        };
        let exceptions: Vec<&Rule> = all.iter().filter(is_needed).collect();
        wanted.extend(exceptions);
        if wanted.is_empty() && dropped.is_empty() {
            return Ok(Vec::new());
        }
        let has = self.target.describe_acls(&Filter::default()).await;
        let has: BTreeSet<Rule> = has.map_err(MirrorError::Target)?.into_iter().collect();
        let mut lacking: Vec<Rule> = wanted
            .iter()
            .filter(|it| !has.contains(it))
            .map(|it| (*it).clone())
            .collect();
        // Nobody may do more for a moment than at the source.
        lacking.sort_by_key(|rule| rule.permission != Permission::Deny);
        for some in lacking.chunks(RULES_AT_A_TIME) {
            self.target.create_acls(some).await.map_err(MirrorError::Target)?;
        }
        dropped.sort_by_key(|rule| rule.permission == Permission::Deny);
        let dropped: Vec<Filter> = dropped.into_iter().map(exactly).collect();
        for some in dropped.chunks(RULES_AT_A_TIME) {
            self.target.delete_acls(some).await.map_err(MirrorError::Target)?;
        }
        Ok(wanted.into_iter().cloned().collect())
    }
}

fn is_share(group: &ListedGroup) -> bool {
    group.group_type.eq_ignore_ascii_case("share")
}

async fn offsets_of(client: &client::Client, group: &ListedGroup) -> Result<Offsets, ClientError> {
    let found = if is_share(group) {
        client.share_offsets(&group.id).await.map(|found| {
            let begun = found.into_iter().filter_map(|(partition, it)| {
                let committed = CommittedOffset {
                    offset: it.start_offset?,
                    leader_epoch: -1,
                    metadata: String::new(),
                };
                Some((partition, committed))
            });
            begun.collect()
        })
    } else {
        client.committed_offsets(&group.id).await
    };
    match found {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(Offsets::new()),
        found => found,
    }
}

/// Whether a rule is about something that is copied. Those on the cluster, transactional ids, tokens and users go with a
/// mirror of all topics.
fn is_chosen(
    rule: &Rule,
    selection: &Selection,
    topics: &BTreeSet<String>,
    groups: &BTreeSet<String>,
) -> bool {
    let is_about = |names: &Names, found: &BTreeSet<String>| {
        if rule.pattern_type == PatternType::Literal && &*rule.resource_name != WILDCARD {
            return names.has(&rule.resource_name);
        }
        names.is_open() || found.iter().chain(&names.named).any(|name| rule.covers(name))
    };
    match rule.resource_type {
        ResourceType::Topic => is_about(&selection.topics, topics),
        ResourceType::Group => is_about(&selection.groups, groups),
        _ => selection.topics.is_open(),
    }
}

/// Whether a denial takes something from a rule.
fn narrows(denial: &Rule, rule: &Rule) -> bool {
    let principals = [&*denial.principal, &*rule.principal];
    rule.permission == Permission::Allow
        && rule.resource_type == denial.resource_type
        && (rule.principal == denial.principal || principals.contains(&EVERYBODY))
        && (rule.covers(&denial.resource_name) || denial.covers(&rule.resource_name))
}

fn exactly(rule: &Rule) -> Filter {
    Filter {
        resource_type: Some(rule.resource_type),
        resource_name: Some(rule.resource_name.clone()),
        pattern_type: PatternFilter::Is(rule.pattern_type),
        principal: Some(rule.principal.clone()),
        host: Some(rule.host.clone()),
        operation: Some(rule.operation),
        permission: Some(rule.permission),
    }
}
