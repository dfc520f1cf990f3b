//! The order in which things are made, and what came of each.
//!
//! Every step first looks at what the target has, and replaces nothing: so an import may end anywhere and be run again. What
//! could slow it down or shut it out comes after the records: quotas, limits on connections, and rules that hold for it.

use std::collections::BTreeSet;

use client::{Client, ClientError};
use mirror::{Mirror, Names, NoticeKind, Progress, Selection, Until};
use serde::Serialize;

use crate::ImportError;
use crate::access::Standing;
use crate::report::Report;
use crate::settings::Which;

/// How many things are asked of the target at once.
pub(crate) const AT_ONCE: usize = 16;
/// Said of a topic that the mirror has left alone.
pub(crate) const UNCOPIED: &str = "the target's topic of this name is not a mirror of the source topic";

/// What kind of thing was to be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A credential of SCRAM.
    User,
    /// A setting of all brokers.
    BrokerSetting,
    /// A topic with its settings.
    Topic,
    /// An offset from under `/consumers`.
    ConsumerOffset,
    /// A limit.
    Quota,
    /// A rule of access.
    Acl,
}

/// What came of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", content = "why", rename_all = "snake_case")]
pub enum Outcome {
    /// This run has made it.
    Made,
    /// The target had it already.
    There,
    /// The target has something else, which stays.
    Conflict(String),
    /// The target did not take it.
    Refused(String),
}

impl Outcome {
    /// Of a change. A target that says no concerns this one; a target that says nothing ends the import.
    pub(crate) fn of(changed: Result<(), ClientError>) -> Result<Outcome, ClientError> {
        match changed {
            Ok(()) => Ok(Outcome::Made),
            Err(error @ (ClientError::Broker { .. } | ClientError::Refused(_))) => {
                Ok(Outcome::Refused(error.to_string()))
            }
            Err(error) => Err(error),
        }
    }

    /// What a person has to see to.
    pub fn trouble(&self) -> Option<&str> {
        match self {
            Outcome::Made | Outcome::There => None,
            Outcome::Conflict(why) | Outcome::Refused(why) => Some(why),
        }
    }
}

/// One thing that was to be made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Done {
    /// Its kind.
    pub kind: Kind,
    /// Which, in words.
    pub name: String,
    /// What came of it.
    #[serde(flatten)]
    pub outcome: Outcome,
}

impl Kind {
    pub(crate) fn done(self, name: impl Into<String>, outcome: Outcome) -> Done {
        Done {
            kind: self,
            name: name.into(),
            outcome,
        }
    }
}

/// What came of an import.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// Of each thing that the report takes over.
    pub done: Vec<Done>,
    /// Of the copy, if there was one.
    pub copied: Option<Progress>,
}

impl Summary {
    /// Whether the target has all that the report takes over.
    pub fn is_whole(&self) -> bool {
        let lacks = |it: &Progress| it.has(NoticeKind::Missed) || it.has(NoticeKind::Stopped);
        self.done.iter().all(|it| it.outcome.trouble().is_none()) && !self.copied.as_ref().is_some_and(lacks)
    }
}

/// An import of what a report takes over.
#[derive(Debug)]
pub struct Import<'a> {
    /// What was found.
    pub report: &'a Report,
    /// The old brokers. Without them topics are made empty, and open to producers.
    pub source: Option<Client>,
    /// Where it is made.
    pub target: Client,
}

impl Import<'_> {
    /// Makes everything, and copies what the old brokers have now. `on_progress` hears of the copy.
    pub async fn run(&self, on_progress: &mut (dyn FnMut(&Progress) + Send)) -> Result<Summary, ImportError> {
        self.check_source().await?;
        let mut rules = self.rules().await?;
        if let Some(why) = rules.obstacle().filter(|_| self.source.is_some()) {
            return Err(ImportError::Refused(format!(
                "nothing was imported, because the records would not be protected by their ACLs: {why}; use \
                 --no-acls to import without them"
            )));
        }
        let mut done = self.make_users().await?;
        done.extend(self.make_broker_settings(Which::Harmless).await?);
        // Records are never there before the rules that guard them, unless these might keep the import from bringing them.
        if matches!(rules.standing, Standing::Above) {
            done.extend(self.make_rules(&mut rules).await?);
        }
        let had = self.target.list_topics().await?;
        let copied = match self.mirror()? {
            Some(mirror) => Some(mirror.run(Until::CaughtUp, on_progress).await?),
            None => None,
        };
        let notices = copied.iter().flat_map(|it| &it.notices);
        let stopped = notices.filter(|it| it.kind == NoticeKind::Stopped);
        let uncopied: BTreeSet<&str> = stopped.map(|it| it.about.as_str()).collect();
        for mut topic in self.make_topics(&had).await? {
            if topic.outcome == Outcome::There && uncopied.contains(topic.name.as_str()) {
                topic.outcome = Outcome::Conflict(UNCOPIED.to_owned());
            }
            done.push(topic);
        }
        done.extend(self.make_offsets(&uncopied).await?);
        done.extend(self.make_quotas().await?);
        done.extend(self.make_broker_settings(Which::Limiting).await?);
        done.extend(self.make_rules(&mut rules).await?);
        done.sort_by(|one, other| (one.kind, &one.name).cmp(&(other.kind, &other.name)));
        Ok(Summary { done, copied })
    }

    /// Goes on copying records, topics and group offsets until its future is dropped.
    pub async fn follow(&self, on_progress: &mut (dyn FnMut(&Progress) + Send)) -> Result<(), ImportError> {
        if let Some(mirror) = self.mirror()? {
            mirror.run(Until::Stopped, on_progress).await?;
        }
        Ok(())
    }

    async fn check_source(&self) -> Result<(), ImportError> {
        let (Some(source), Some(expected)) = (&self.source, &self.report.cluster_id) else {
            return Ok(());
        };
        let metadata = source.refresh_all().await.map_err(ImportError::Source)?;
        match &metadata.cluster_id {
            Some(id) if id != expected => Err(ImportError::Refused(format!(
                "the source brokers belong to cluster {id}, but ZooKeeper holds cluster {expected}: specify \
                 brokers of that cluster"
            ))),
            _ => Ok(()),
        }
    }

    /// Also of topics that come later. Rules are left to the import, which knows when they may come.
    fn mirror(&self) -> Result<Option<Mirror>, ImportError> {
        let Some(source) = &self.source else {
            return Ok(None);
        };
        let mut topics = Names::of(&self.report.topics_to_name()).including(".*")?;
        for topic in self.report.topics.iter().filter(|it| it.marked_for_deletion) {
            let exactly = topic.name.chars().map(|it| format!("\\x{{{:x}}}", u32::from(it)));
            topics = topics.excluding(&exactly.collect::<String>())?;
        }
        let selection = Selection {
            topics,
            copies_acls: false,
            ..Selection::default()
        };
        Ok(Some(Mirror::new(source.clone(), self.target.clone(), selection)))
    }
}
