//! The survey: which topics are copied, and making the target's fit them. A topic that has records of its own is never touched.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::{
    BrokerError, Client, ClientError, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource,
    CreateMode, IsolationLevel, Metadata, NewTopic, OffsetSpec, Topic,
};
use model::{ErrorCode, TopicPartition, Uuid};

use crate::progress::{Notice, NoticeKind};
use crate::settings::{self, MIRROR_SOURCE};
use crate::{Mirror, MirrorError};

/// The topics of one request.
const AT_A_TIME: usize = 200;
/// The partitions that one request makes, but for a topic that has more.
const PARTITIONS_AT_A_TIME: i32 = 1000;

/// What a survey is made for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Nothing is changed.
    Look,
    Copy,
    /// For one topic, which this run has copied: where it is no copy any more, it was promoted.
    GoOn,
    /// A topic that is no copy may have been promoted already, and is left alone.
    Promote,
}

/// A topic and its copy.
#[derive(Debug)]
pub(crate) struct Pair {
    pub(crate) source_id: Uuid,
    pub(crate) target_id: Uuid,
    /// Those that both have.
    pub(crate) partitions: i32,
    pub(crate) is_compacted: bool,
    /// The most that the target appends at once.
    pub(crate) segment_bytes: usize,
}

/// What a survey has found.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) is_made: bool,
    pub(crate) pairs: BTreeMap<Arc<str>, Arc<Pair>>,
    /// The topics of which the next survey will know more.
    pub(crate) undecided: BTreeSet<Arc<str>>,
    /// What the first of those waits for.
    pub(crate) waits_for: Option<String>,
    pub(crate) notices: Vec<Notice>,
}

impl Survey {
    pub(crate) fn is_complete(&self) -> bool {
        self.is_made && self.undecided.is_empty()
    }

    fn note(&mut self, kind: NoticeKind, topic: &str, text: impl Into<String>) {
        self.notices.push(Notice::new(kind, topic, text.into()));
    }

    fn wait(&mut self, topic: &str, why: &str) {
        self.undecided.insert(topic.into());
        self.waits_for.get_or_insert_with(|| format!("{topic}: {why}"));
    }

    fn refused(&mut self, topic: &str, what: &str, error: &BrokerError) {
        let text = format!("{what}: {error}");
        // Another mirror may have been first.
        let is_there = matches!(
            error.code,
            ErrorCode::TopicAlreadyExists | ErrorCode::InvalidPartitions
        );
        match error.code.is_retriable() || is_there {
            true => self.wait(topic, &text),
            false => self.note(NoticeKind::Stopped, topic, text),
        }
    }
}

/// A topic of one side, with its settings.
struct Described<'a> {
    topic: &'a Topic,
    entries: &'a [ConfigEntry],
}

impl Described<'_> {
    fn partitions(&self) -> i32 {
        i32::try_from(self.topic.partitions.len()).unwrap_or(i32::MAX)
    }

    /// The fewest: a partition has more while it is moved.
    fn replicas(&self) -> usize {
        let counts = self.topic.partitions.iter().map(|it| it.replicas.len());
        counts.min().unwrap_or(1).max(1)
    }

    fn is_compacted(&self) -> bool {
        settings::value(self.entries, "cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    }

    /// Of a topic whose `mirror.source` is empty: whether it was set so.
    fn was_promoted(&self) -> bool {
        let mut own = self.entries.iter().filter(|it| it.source == ConfigSource::Topic);
        own.any(|it| it.name == MIRROR_SOURCE)
    }

    /// What `mirror.source` says of a copy of it. Before Kafka 2.8 topics have no ids.
    fn origin(&self, cluster: &str) -> String {
        match self.topic.id {
            id if id.is_zero() => format!("{cluster}/"),
            id => format!("{cluster}/{id}"),
        }
    }
}

pub(crate) type Settings = BTreeMap<String, Result<Vec<ConfigEntry>, BrokerError>>;

pub(crate) async fn settings_of(client: &Client, topics: &[Arc<Topic>]) -> Result<Settings, ClientError> {
    let mut settings = Settings::new();
    for some in topics.chunks(AT_A_TIME) {
        let resources: Vec<_> = some
            .iter()
            .map(|it| ConfigResource::Topic(it.name.to_string()))
            .collect();
        settings.extend(client.describe_configs(&resources, ConfigDetail::Values).await?);
    }
    Ok(settings)
}

fn not_gracchus() -> MirrorError {
    MirrorError::Refused(format!(
        "the target does not support {MIRROR_SOURCE}, so it cannot preserve offsets; all its nodes must run \
         a version of Gracchus that has `gracchus mirror`"
    ))
}

impl Mirror {
    /// Looks at both sides; `known` are the topics that this run has copied.
    pub(crate) async fn survey(
        &self,
        purpose: Purpose,
        known: &BTreeSet<Arc<str>>,
    ) -> Result<Survey, MirrorError> {
        let source = self.source.refresh_all().await.map_err(MirrorError::Source)?;
        let target = self.target.refresh_all().await.map_err(MirrorError::Target)?;
        let is_chosen = |topic: &&Arc<Topic>| !topic.is_internal && self.selection.has_topic(&topic.name);
        let chosen: Vec<_> = source.topics().filter(is_chosen).cloned().collect();
        let there: Vec<_> = chosen
            .iter()
            .filter_map(|it| target.topic(&it.name))
            .cloned()
            .collect();
        let at_source = settings_of(&self.source, &chosen)
            .await
            .map_err(MirrorError::Source)?;
        let at_target = settings_of(&self.target, &there)
            .await
            .map_err(MirrorError::Target)?;
        let cluster = source.cluster_id.as_deref().unwrap_or_default();
        let mut survey = Survey {
            is_made: true,
            ..Survey::default()
        };
        self.note_absent(&source, known, &mut survey);
        if chosen.is_empty() && survey.notices.is_empty() {
            let text = "no source topic is selected; a regular expression must match the full name, such as \
                 `order.*`";
            survey.note(NoticeKind::Missed, "topics", text);
        }
        let mut missing = Vec::new();
        for topic in &chosen {
            let Some(original) = described(topic, &at_source, "source", &mut survey) else {
                continue;
            };
            let Some(copy) = target.topic(&topic.name) else {
                missing.push(original);
                continue;
            };
            let Some(copy) = described(copy, &at_target, "target", &mut survey) else {
                continue;
            };
            let purpose = if purpose == Purpose::Copy && known.contains(&topic.name) {
                Purpose::GoOn
            } else {
                purpose
            };
            self.compare(&original, &copy, original.origin(cluster), purpose, &mut survey)
                .await?;
        }
        if purpose != Purpose::Look {
            self.create(&missing, cluster, &mut survey).await?;
            return Ok(survey);
        }
        for original in missing {
            survey.note(
                NoticeKind::Missed,
                &original.topic.name,
                "not mirrored to the target yet",
            );
        }
        Ok(survey)
    }

    /// Those that are named or were copied, and that the source does not show.
    fn note_absent(&self, source: &Metadata, known: &BTreeSet<Arc<str>>, survey: &mut Survey) {
        let named = self.selection.topics.named.iter().map(String::as_str);
        for name in named
            .chain(known.iter().map(|name| &**name))
            .collect::<BTreeSet<_>>()
        {
            if self.selection.has_topic(name) && source.topic(name).is_none_or(|it| it.is_internal) {
                let text = "the topic does not exist on the source, is internal, or this user is not authorized to \
                     describe it";
                survey.note(NoticeKind::Stopped, name, text);
            }
        }
    }

    /// Decides what becomes of a topic that both sides have.
    async fn compare(
        &self,
        original: &Described<'_>,
        copy: &Described<'_>,
        origin: String,
        purpose: Purpose,
        survey: &mut Survey,
    ) -> Result<(), MirrorError> {
        let has = settings::value(copy.entries, MIRROR_SOURCE).ok_or_else(not_gracchus)?;
        if copy.topic.id == original.topic.id {
            let text = "source and target are the same cluster";
            return Err(MirrorError::Refused(text.to_owned()));
        }
        let no_copy = || "skipped: the target topic is not a mirror topic, or was promoted".to_owned();
        let (kind, why) = match (has, purpose) {
            ("", Purpose::Copy) if !copy.was_promoted() => {
                return self.take_over(original, copy, origin, survey).await;
            }
            ("", Purpose::Copy | Purpose::GoOn) => (NoticeKind::Stopped, no_copy()),
            ("", _) => (NoticeKind::Missed, no_copy()),
            _ => match why_foreign(has, &origin) {
                Some(why) => (NoticeKind::Stopped, why),
                None => return self.fit(original, copy, &origin, purpose, survey).await,
            },
        };
        survey.note(kind, &original.topic.name, why);
        Ok(())
    }

    async fn create(
        &self,
        missing: &[Described<'_>],
        cluster: &str,
        survey: &mut Survey,
    ) -> Result<(), MirrorError> {
        if missing.is_empty() {
            return Ok(());
        }
        // Those that are down count: a topic would keep too few replicas for ever.
        let brokers = match self.target.describe_cluster().await {
            Ok(described) => described.nodes.len().max(1),
            Err(ClientError::UnsupportedApi { .. } | ClientError::Unencodable { .. }) => {
                return Err(not_gracchus());
            }
            Err(error) => return Err(MirrorError::Target(error)),
        };
        let mut rest = missing.iter().peekable();
        while rest.peek().is_some() {
            let (mut topics, mut partitions) = (Vec::new(), 0);
            while let Some(original) = rest.next_if(|_| partitions < PARTITIONS_AT_A_TIME) {
                let fitted = i16::try_from(original.replicas().min(brokers)).unwrap_or(i16::MAX);
                let factor = self.selection.replication_factor.unwrap_or(fitted);
                let (mut configs, _) = settings::own(original.entries, usize::try_from(factor).unwrap_or(1));
                configs.insert(MIRROR_SOURCE.to_owned(), original.origin(cluster));
                partitions = original.partitions().saturating_add(partitions);
                topics.push(NewTopic {
                    name: original.topic.name.to_string(),
                    partitions: Some(original.partitions()),
                    replication_factor: Some(factor),
                    configs: configs.into_iter().collect(),
                    ..NewTopic::default()
                });
            }
            let outcomes = self.target.create_topics(&topics, CreateMode::Create).await;
            for (name, outcome) in outcomes.map_err(MirrorError::Target)? {
                match outcome {
                    Ok(_) => survey.wait(&name, "the target does not list it yet"),
                    Err(error) if error.to_string().contains(MIRROR_SOURCE) => return Err(not_gracchus()),
                    Err(error) => survey.refused(&name, "cannot create the topic on the target", &error),
                }
            }
        }
        Ok(())
    }

    /// Makes a copy of a topic that somebody has made beforehand, if it never had a record.
    async fn take_over(
        &self,
        original: &Described<'_>,
        copy: &Described<'_>,
        origin: String,
        survey: &mut Survey,
    ) -> Result<(), MirrorError> {
        let name = &original.topic.name;
        let latest = |index| (TopicPartition::new(name.clone(), index), OffsetSpec::Latest);
        let wanted = (0..copy.partitions()).map(latest).collect();
        let ends = self
            .target
            .list_offsets(&wanted, IsolationLevel::ReadUncommitted)
            .await;
        let ends: Result<Vec<_>, _> = ends.map_err(MirrorError::Target)?.into_values().collect();
        let obstacle = match ends {
            Err(error) => {
                survey.refused(name, "cannot list the target's log end offsets", &error);
                return Ok(());
            }
            Ok(ends) if ends.iter().any(|end| end.offset != Some(0)) => "its own records",
            Ok(_) if copy.partitions() > original.partitions() => "more partitions than the source",
            Ok(_) => {
                let change = [(MIRROR_SOURCE.to_owned(), ConfigChange::Set(origin))];
                match alter(&self.target, name, &change).await? {
                    Ok(()) => survey.wait(name, "the target does not list it as a mirror topic yet"),
                    Err(error) => {
                        survey.refused(name, "cannot convert the target topic to a mirror topic", &error)
                    }
                }
                return Ok(());
            }
        };
        let text = format!(
            "the target topic is not a mirror topic and has {obstacle}; delete it on the target, or \
                 exclude it"
        );
        survey.note(NoticeKind::Stopped, name, text);
        Ok(())
    }

    /// Gives a copy the settings and the partitions of its source.
    async fn fit(
        &self,
        original: &Described<'_>,
        copy: &Described<'_>,
        origin: &str,
        purpose: Purpose,
        survey: &mut Survey,
    ) -> Result<(), MirrorError> {
        let (name, wanted, has) = (&original.topic.name, original.partitions(), copy.partitions());
        let (own, mut remarks) = settings::own(original.entries, copy.replicas());
        if copy.replicas() < original.replicas() && self.selection.replication_factor.is_none() {
            let (fewer, more) = (copy.replicas(), original.replicas());
            remarks.push(format!(
                "replication factor is {fewer} on the target, {more} on the source"
            ));
        }
        if has > wanted {
            remarks.push(format!("the target has {has} partitions, the source {wanted}"));
        }
        for remark in remarks {
            survey.note(NoticeKind::Remark, name, remark);
        }
        let mut changes = settings::changes(&own, original.entries, copy.entries);
        if !original.topic.id.is_zero() && settings::value(copy.entries, MIRROR_SOURCE) != Some(origin) {
            changes.push((MIRROR_SOURCE.to_owned(), ConfigChange::Set(origin.to_owned())));
        }
        if purpose != Purpose::Look
            && !changes.is_empty()
            && let Err(error) = alter(&self.target, name, &changes).await?
        {
            survey.refused(name, "cannot update the configuration on the target", &error);
            return Ok(());
        }
        if has < wanted && purpose == Purpose::Look {
            let text = format!("the target has only {has} of {wanted} partitions so far");
            survey.note(NoticeKind::Missed, name, text);
        } else if has < wanted {
            let outcomes = self.target.create_partitions(name, wanted, &[]).await;
            match outcomes.map_err(MirrorError::Target)?.pop() {
                Some((_, Err(error))) => survey.refused(name, "cannot add partitions on the target", &error),
                _ => survey.wait(name, "the target does not list the new partitions yet"),
            }
        }
        let segment_bytes =
            |side: &Described<'_>| settings::value(side.entries, "segment.bytes")?.parse().ok();
        let smallest = [copy, original].into_iter().filter_map(segment_bytes).min();
        let pair = Pair {
            source_id: original.topic.id,
            target_id: copy.topic.id,
            partitions: has.min(wanted),
            is_compacted: original.is_compacted(),
            segment_bytes: smallest.unwrap_or(usize::MAX).max(1 << 20),
        };
        survey.pairs.insert(name.clone(), Arc::new(pair));
        Ok(())
    }
}

/// Changes settings at the target. The inner error concerns this topic alone.
pub(crate) async fn alter(
    target: &Client,
    topic: &str,
    changes: &[(String, ConfigChange)],
) -> Result<Result<(), BrokerError>, MirrorError> {
    let resource = ConfigResource::Topic(topic.to_owned());
    match target.alter_configs(&resource, changes, CreateMode::Create).await {
        Ok(()) => Ok(Ok(())),
        Err(ClientError::Broker { error, .. }) => Ok(Err(error)),
        Err(error) => Err(MirrorError::Target(error)),
    }
}

fn described<'a>(
    topic: &'a Topic,
    settings: &'a Settings,
    side: &str,
    survey: &mut Survey,
) -> Option<Described<'a>> {
    let what = format!("cannot describe the configuration on the {side}");
    match settings.get(&*topic.name) {
        Some(Ok(entries)) if !topic.partitions.is_empty() => return Some(Described { topic, entries }),
        Some(Err(error)) => survey.refused(&topic.name, &what, error),
        _ => survey.wait(&topic.name, &what),
    }
    None
}

/// Why a topic whose `mirror.source` is `has` is no copy of `origin`.
fn why_foreign(has: &str, origin: &str) -> Option<String> {
    let (cluster, id) = has.rsplit_once('/').unwrap_or((has, ""));
    let (source_cluster, source_id) = origin.rsplit_once('/')?;
    if cluster != source_cluster {
        return Some(format!(
            "the target topic mirrors cluster {cluster}, not {source_cluster}; delete it on the target, or \
             exclude it"
        ));
    }
    (id != source_id && !id.is_empty() && !source_id.is_empty()).then(|| {
        format!(
            "the source topic was deleted and recreated (id {source_id}, was {id}); promote the mirror \
             topic as it is (--source-lost), or delete it to mirror from the start"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_that_gets_topic_ids_stays_the_same() {
        assert_eq!(why_foreign("c/", "c/id"), None);
        assert_eq!(why_foreign("c/id", "c/id"), None);
        assert!(why_foreign("c/old", "c/id").unwrap().contains("recreated"));
        assert!(why_foreign("d/id", "c/id").unwrap().contains("cluster d"));
    }
}
