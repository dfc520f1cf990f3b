//! A member's heartbeats, in a task beside its polls: they keep it in the group, and bring the partitions it may read.
//! Nothing has to be given up in order, since no partition is one member's alone.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Uuid;
use wire::Str;
use wire::messages::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use super::{Key, Reader};
use crate::client::WhenMissing;
use crate::error::ClientError;
use crate::group_offsets::GroupMetadata;
use crate::member::heartbeats::{self, Head, JOINS, PostOf, Protocol};
use crate::member::link::{Link, Told, Wish};

/// Partitions with the names of their topics.
pub(super) type Partitions = BTreeMap<Key, Arc<str>>;

/// A member's partitions by their leaders.
type Assignment = BTreeMap<i32, Partitions>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Wanted {
    topics: Arc<[String]>,
    /// How often some leader was not where the metadata has it.
    doubts: u64,
}

impl Wish for Wanted {
    fn forget(&mut self) {}
}

/// The consumer's side of the task.
#[derive(Debug)]
pub(super) struct Membership {
    link: Link<Wanted, Assignment>,
    /// Or why the group takes it no more.
    assignment: Result<Assignment, ClientError>,
    was_lost: bool,
}

impl Membership {
    pub(super) fn start(reader: &Arc<Reader>, topics: &[String]) -> Membership {
        let who = GroupMetadata {
            member_id: reader.member_id.clone(),
            ..GroupMetadata::outsider(&reader.group, None)
        };
        let protocol = Heartbeats {
            reader: reader.clone(),
            sent: None,
            told: None,
            looked: None,
            partitions: Vec::new(),
            published: Assignment::new(),
        };
        let wanted = Wanted {
            topics: topics.into(),
            doubts: 0,
        };
        let limit = reader.config.max_poll_interval;
        Membership {
            link: heartbeats::start(reader.client.clone(), who, limit, protocol, wanted),
            assignment: Ok(Assignment::new()),
            was_lost: false,
        }
    }

    pub(super) fn subscribe(&self, topics: &[String]) {
        self.link.wish(|wanted| wanted.topics = topics.into());
    }

    /// Counts as a poll.
    pub(super) fn assignment(&mut self) -> Result<Assignment, ClientError> {
        while let Some(told) = self.link.try_next() {
            self.note(told);
        }
        self.assignment.clone()
    }

    /// Whether the member has been out of its group since the last call.
    pub(super) fn take_loss(&mut self) -> bool {
        std::mem::take(&mut self.was_lost)
    }

    pub(super) fn note_poll(&self) {
        self.link.note_poll();
    }

    /// Ready when the assignment is another than was seen last.
    pub(super) async fn changed(&mut self) {
        let told = self.link.next().await;
        self.note(told);
    }

    fn note(&mut self, told: Told<Assignment>) {
        self.was_lost |= matches!(told, Told::Lost);
        self.assignment = match told {
            Told::Event(assignment) => Ok(assignment),
            Told::Lost => Ok(Assignment::new()),
            Told::Failed(error) => Err(error),
        };
    }

    /// Some leader was not where the metadata has it.
    pub(super) fn look_again(&self) {
        self.link.wish(|wanted| wanted.doubts += 1);
    }

    pub(super) async fn leave(self) {
        self.link.leave().await;
    }
}

/// The task's side.
struct Heartbeats {
    reader: Arc<Reader>,
    /// The topics that the last heartbeat has named: before its answer, and after.
    sent: Option<Arc<[String]>>,
    told: Option<Arc<[String]>>,
    /// What the metadata was last asked for.
    looked: Option<Wanted>,
    partitions: Vec<Key>,
    published: Assignment,
}

impl Heartbeats {
    /// Tells the consumer of the partitions whose leaders are known. Whether these are all.
    fn publish(&mut self, post: &PostOf<Self>) -> bool {
        let metadata = self.reader.client.metadata();
        let topics: BTreeMap<Uuid, _> = metadata.topics().map(|topic| (topic.id, topic)).collect();
        let (mut by_leader, mut is_whole) = (Assignment::new(), true);
        for key in &self.partitions {
            let led = topics
                .get(&key.0)
                .and_then(|topic| Some((topic.partition(key.1)?.leader?, &topic.name)));
            match led {
                Some((leader, name)) => drop(by_leader.entry(leader).or_default().insert(*key, name.clone())),
                None => is_whole = false,
            }
        }
        if by_leader != self.published {
            self.published.clone_from(&by_leader);
            post.tell(by_leader);
        }
        is_whole
    }
}

impl Protocol for Heartbeats {
    type Request = ShareGroupHeartbeatRequest;
    type Wish = Wanted;
    type Event = Assignment;
    const KIND: &'static str = "share";
    const REMEDY: &'static str =
        "share groups require Apache Kafka 4.1 or later and the feature share.version";

    fn request(&mut self, who: &GroupMetadata, wanted: &Wanted) -> ShareGroupHeartbeatRequest {
        // Who names its topics is told its partitions, also where an answer with them was lost.
        let is_news = who.generation >= JOINS && self.is_news(wanted);
        (self.sent, self.told) = (Some(wanted.topics.clone()), None);
        let rack = self.reader.client.config().client_rack.as_deref();
        let names = || wanted.topics.iter().map(|name| name.as_str().into()).collect();
        ShareGroupHeartbeatRequest {
            group_id: who.group_id.as_str().into(),
            member_id: who.member_id.as_str().into(),
            member_epoch: who.generation,
            rack_id: rack.filter(|_| is_news).map(Str::from),
            subscribed_topic_names: is_news.then(names),
        }
    }

    fn head(answer: &ShareGroupHeartbeatResponse) -> Head<'_> {
        Head {
            code: answer.error_code,
            message: answer.error_message.as_ref(),
            epoch: answer.member_epoch,
            interval_ms: answer.heartbeat_interval_ms,
        }
    }

    fn take(&mut self, answer: ShareGroupHeartbeatResponse, _: &GroupMetadata, _: &PostOf<Self>) {
        self.told = self.sent.take();
        if let Some(assignment) = answer.assignment {
            let topics = assignment.topic_partitions.iter();
            let keys = topics.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
            self.partitions = keys.collect();
        }
    }

    async fn look_up(&mut self, wanted: &Wanted, post: &PostOf<Self>) -> bool {
        if self.publish(post) && self.looked.as_ref() == Some(wanted) {
            return true;
        }
        let missing = match self.reader.config.allow_auto_create_topics {
            true => WhenMissing::Create,
            false => WhenMissing::Fail,
        };
        let names = Vec::from_iter(wanted.topics.iter().map(|name| Arc::from(name.as_str())));
        if let Err(error) = self.reader.client.look_for_leaders(&names, missing).await {
            tracing::debug!(%error, "cannot refresh partition leaders");
            return false;
        }
        self.looked = Some(wanted.clone());
        self.publish(post)
    }

    fn is_news(&mut self, wanted: &Wanted) -> bool {
        self.told.as_ref() != Some(&wanted.topics)
    }

    fn has_nothing(&self) -> bool {
        self.partitions.is_empty()
    }

    fn forget(&mut self) {
        (self.told, self.partitions, self.published) = (None, Vec::new(), Assignment::new());
    }
}
