//! A consumer in a classic group: subscriptions and assignments as the bytes of a [`ClassicMember`], and the work of the
//! leader, which divides the partitions and watches whether they become more.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use model::{TopicPartition, Uuid};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use wire::EncodeError;
use wire::messages::join_group::JoinGroupResponse;

use super::assignor::{Assignors, Layout, Member};
use super::commits::{Identity, Renewal};
use super::group::{GroupEvent, when_missing};
use super::protocol;
use crate::client::{Client, WhenMissing};
use crate::config::ConsumerConfig;
use crate::error::ClientError;
use crate::member::{ClassicEvent, ClassicMember, MemberConfig};

#[derive(Debug)]
pub(super) struct Classic {
    member: ClassicMember,
    leader: Arc<Leader>,
    rack: Option<String>,
    /// Says that what this member has divided is no longer all there is. A new one for each join.
    growth: mpsc::Receiver<()>,
    /// What it was given last, and in which generation.
    last: (Vec<TopicPartition>, i32),
    is_joining: bool,
    failure: Option<ClientError>,
}

impl Classic {
    pub(super) fn start(client: &Client, config: &ConsumerConfig, assignors: Assignors) -> Classic {
        let (grown, growth) = mpsc::channel(1);
        let leader = Arc::new(Leader {
            client: client.clone(),
            assignors,
            missing: when_missing(config),
            grown: Mutex::new(grown),
        });
        let settings = MemberConfig {
            group_id: config.group_id.clone().unwrap_or_default(),
            group_instance_id: config.group_instance_id.clone(),
            protocol_type: "consumer".to_owned(),
            session_timeout: config.session_timeout,
            heartbeat_interval: config.heartbeat_interval,
            rebalance_timeout: config.max_poll_interval,
        };
        let leads = leader.clone();
        let member = ClassicMember::start_leading(
            client.clone(),
            settings,
            Box::new(move |joined| Box::pin(leads.clone().assign(joined))),
        );
        Classic {
            member,
            leader,
            rack: client.config().client_rack.clone(),
            growth,
            last: (Vec::new(), -1),
            is_joining: false,
            failure: None,
        }
    }

    pub(super) fn join(&mut self, topics: &[Arc<str>], owned: &[TopicPartition]) {
        (*self.leader.grown.lock(), self.growth) = mpsc::channel(1);
        let (last, generation) = (&self.last.0, self.last.1);
        let offered = self.leader.assignors.iter().map(|assignor| {
            let data = assignor.user_data(last, generation);
            let metadata = protocol::subscription(topics, owned, generation, data, self.rack.as_deref())?;
            Ok((assignor.name().to_owned(), metadata))
        });
        match offered.collect::<Result<_, EncodeError>>() {
            Ok(protocols) => self.member.join(protocols),
            Err(error) => {
                self.failure = Some(ClientError::Unencodable {
                    api: "JoinGroup",
                    error,
                })
            }
        }
        self.is_joining = true;
    }

    pub(super) fn is_joining(&self) -> bool {
        self.is_joining
    }

    pub(super) fn try_next(&mut self) -> Option<GroupEvent> {
        if let Some(error) = self.failure.take() {
            return Some(GroupEvent::Failed(error));
        }
        match self.member.try_next() {
            Some(event) => Some(self.read(event)),
            None => self.growth.try_recv().ok().map(|()| GroupEvent::RebalanceNeeded),
        }
    }

    pub(super) async fn next(&mut self) -> GroupEvent {
        if let Some(event) = self.try_next() {
            return event;
        }
        tokio::select! {
            event = self.member.next() => self.read(event),
            Some(()) = self.growth.recv() => GroupEvent::RebalanceNeeded,
        }
    }

    fn read(&mut self, event: ClassicEvent) -> GroupEvent {
        self.is_joining = false;
        match event {
            ClassicEvent::RebalanceNeeded => GroupEvent::RebalanceNeeded,
            ClassicEvent::Assigned { group, assignment } => match protocol::assigned(assignment) {
                Ok(partitions) => {
                    self.last = (partitions.clone(), group.generation);
                    GroupEvent::Assigned(partitions.into_iter().map(|it| (it, Uuid::default())).collect())
                }
                Err(error) => GroupEvent::Failed(ClientError::malformed("SyncGroup", &error)),
            },
            ClassicEvent::Lost => {
                self.last = (Vec::new(), -1);
                GroupEvent::Lost
            }
            ClassicEvent::Failed(error) => GroupEvent::Failed(error),
        }
    }

    pub(super) fn identity(&self) -> Identity {
        let keeps_partitions = self.leader.assignors.iter().all(|it| it.is_cooperative());
        let renewal = if keeps_partitions {
            Renewal::Generation
        } else {
            Renewal::Never
        };
        Identity::of(self.member.standing(), renewal)
    }

    pub(super) async fn leave(self) {
        self.member.leave().await;
    }
}

#[derive(Debug)]
struct Leader {
    client: Client,
    assignors: Assignors,
    missing: WhenMissing,
    grown: Mutex<mpsc::Sender<()>>,
}

impl Leader {
    /// Divides the partitions of all that any member wants.
    async fn assign(self: Arc<Self>, joined: JoinGroupResponse) -> Result<Vec<(String, Bytes)>, ClientError> {
        let members: Result<Vec<Member>, _> = joined.members.iter().map(protocol::member).collect();
        let members = members.map_err(|error| ClientError::malformed("JoinGroup", &error))?;
        let chosen = joined.protocol_name.as_deref().unwrap_or_default();
        let Some(assignor) = self.assignors.iter().find(|it| it.name() == chosen) else {
            return Err(ClientError::refused(format!(
                "the group selected assignor `{chosen}`, which this consumer is not configured with"
            )));
        };
        let topics: BTreeSet<&Arc<str>> = members.iter().flat_map(|member| &member.topics).collect();
        let topics: Vec<Arc<str>> = topics.into_iter().cloned().collect();
        let layout = self.layout(&topics).await?;
        let grown = self.grown.lock().clone();
        tokio::spawn(self.clone().watch(topics, layout.clone(), grown));
        if joined.skip_assignment {
            return Ok(Vec::new());
        }
        let encoded = |(member, partitions): (String, Vec<TopicPartition>)| {
            let assignment = protocol::assignment(&partitions);
            Ok((
                member,
                assignment.map_err(|error| ClientError::Unencodable {
                    api: "SyncGroup",
                    error,
                })?,
            ))
        };
        super::assignor::divide(&**assignor, members, &layout)
            .into_iter()
            .map(encoded)
            .collect()
    }

    async fn layout(&self, topics: &[Arc<str>]) -> Result<Layout, ClientError> {
        self.client.refresh_topics(topics, self.missing).await?;
        Ok(Layout::of(&self.client.metadata(), topics))
    }

    /// Until the next join. Looks soon where a topic was missing.
    async fn watch(self: Arc<Self>, topics: Vec<Arc<str>>, divided: Layout, grown: mpsc::Sender<()>) {
        let config = self.client.config();
        let is_whole = divided.partitions.len() == topics.len();
        let pause = config.retry_backoff_max;
        let pause = if is_whole {
            config.metadata_max_age.max(config.retry_backoff)
        } else {
            pause
        };
        while tokio::time::timeout(pause, grown.closed()).await.is_err() {
            if self
                .layout(&topics)
                .await
                .is_ok_and(|now| now.partitions != divided.partitions)
            {
                // Full or closed: the consumer knows, or has joined again.
                let _ = grown.try_send(());
                return;
            }
        }
    }
}
