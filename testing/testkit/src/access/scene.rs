//! What exists before the first case is sent, made by the super user, and what a case is about just now.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use wire::Value;
use wire::messages::create_acls::CreateAclsRequest;
use wire::records::{BatchBuilder, Producer};

use super::case::Ask;
use super::outcome::{Secret, fields, holds, named};
use super::{Addresses, Listener, exchange, groups, users};
use crate::{Client, PATIENCE};

/// The id of no topic.
pub(super) const NO_ID: [u8; 16] = [7; 16];
/// What an answer should not hold unless its reader may know it.
const NAMES: &str = "t-here other-topic g-here other-group x-here other-transaction other-user other-client \
    t-doomed the-record the-offset the-member";

pub(super) struct Scene {
    admin: Client,
    ids: BTreeMap<String, [u8; 16]>,
    turns: usize,
    pub(super) secrets: Vec<Secret>,
    pub(super) hmac: Bytes,
    topic: String,
    group: String,
    transaction: String,
    member: String,
}

impl Scene {
    /// Makes everything, and waits until the broker and the controller know it.
    pub(super) fn set(addresses: Addresses) -> Scene {
        let admin = |listener: Listener| users::log_in(addresses[listener as usize], users::ADMIN);
        let mut scene = Scene {
            admin: admin(Listener::Clients),
            ids: BTreeMap::new(),
            turns: 0,
            secrets: NAMES
                .split(' ')
                .map(|name| (name.to_owned(), name.into()))
                .collect(),
            hmac: Bytes::new(),
            topic: String::new(),
            group: String::new(),
            transaction: String::new(),
            member: String::new(),
        };
        scene.set_topics();
        scene.set_groups();
        scene.set_transactions();
        scene.set_users();
        // Last, so that who knows the rules knows the rest.
        let creations = users::rules();
        let count = creations.len();
        scene.succeed(&Ask::new(&CreateAclsRequest { creations }, 3));
        let all = ask!(describe_acls::DescribeAclsRequest, 3, {
            resource_type_filter: 1, resource_name_filter: null, pattern_type_filter: 1, principal_filter: null,
            host_filter: null, operation: 1, permission_type: 1
        });
        for listener in [Listener::Clients, Listener::Controller] {
            until(&mut admin(listener), &all, |answer| {
                named(answer, "acls").len() == count
            });
        }
        scene
    }

    /// Chooses the topic, the group and the transactional id: those that a subject names, with commas between them, and
    /// else `t-here`, `g-here` and `x-here`. What ends in `-unused` is a new name each time, and what ends in `-doomed` is
    /// made under one: for requests that leave something behind, or take it away.
    pub(super) fn turn_to(&mut self, subject: &str) {
        self.turns += 1;
        self.member = format!("member{:015}A", self.turns);
        for name in ["t-here", "g-here", "x-here"]
            .into_iter()
            .chain(subject.split(','))
        {
            let is_new = name.ends_with("-unused") || name.ends_with("-doomed");
            let chosen = if is_new {
                format!("{name}-{}", self.turns)
            } else {
                name.to_owned()
            };
            match name {
                "t-doomed" => self.make_topic(&chosen),
                "g-doomed" => self.commit(&chosen),
                "g-share-doomed" => self.make_idle_share_group(&chosen),
                _ => {}
            }
            match name.get(..2) {
                Some("t-") => self.topic = chosen,
                Some("g-") => self.group = chosen,
                Some("x-") => self.transaction = chosen,
                _ => {}
            }
        }
    }

    pub(super) fn topic(&self) -> &str {
        &self.topic
    }

    pub(super) fn topic_id(&self) -> [u8; 16] {
        self.id_of(&self.topic)
    }

    pub(super) fn id_of(&self, topic: &str) -> [u8; 16] {
        self.ids.get(topic).copied().unwrap_or(NO_ID)
    }

    pub(super) fn group(&self) -> &str {
        &self.group
    }

    pub(super) fn transaction(&self) -> &str {
        &self.transaction
    }

    /// A member's id that no earlier request had.
    pub(super) fn member(&self) -> &str {
        &self.member
    }

    /// Asks until the answer has no error: leaders and coordinators take their time.
    fn succeed(&mut self, ask: &Ask) -> Value {
        until(&mut self.admin, ask, has_no_error)
    }

    fn make_topic(&mut self, name: &str) {
        let answer = self.succeed(&ask!(create_topics::CreateTopicsRequest, 7, {
            topics: [{name: name, num_partitions: 1, replication_factor: 1}]
        }));
        let Value::Uuid(id) = named(&answer, "topic_id")[0] else {
            panic!("no id in {answer}");
        };
        self.ids.insert(name.to_owned(), id.0);
    }

    fn set_topics(&mut self) {
        for name in ["t-empty", "t-here", "other-topic"] {
            self.make_topic(name);
            self.succeed(&ask!(list_offsets::ListOffsetsRequest, 7, {
                replica_id: (-1), topics: [{name: name, partitions: [{timestamp: (-1)}]}]
            }));
        }
        for name in ["t-here", "other-topic"] {
            self.secrets.push((format!("id:{name}"), self.id_of(name).into()));
            self.succeed(&ask!(produce::ProduceRequest, 12, {
                acks: (-1), timeout_ms: 10_000, topic_data: [{name: name, partition_data: [{records: (batch())}]}]
            }));
        }
    }

    fn commit(&mut self, group: &str) {
        self.succeed(
            &ask!(offset_commit::OffsetCommitRequest, 9, {group_id: group, topics: [
                {name: "t-here", partitions: [{committed_metadata: "the-offset"}]},
                {name: "other-topic", partitions: [{committed_metadata: ""}]}
            ]}),
        );
    }

    fn make_idle_share_group(&mut self, group: &str) {
        self.succeed(
            &ask!(alter_share_group_offsets::AlterShareGroupOffsetsRequest, 0, {group_id: group, topics: [
                {topic_name: "t-here", partitions: [{start_offset: 0}]},
                {topic_name: "other-topic", partitions: [{start_offset: 0}]}
            ]}),
        );
    }

    fn set_groups(&mut self) {
        let share_key = "g-share:BwcHBwcHBwcHBwcHBwcHBw:0";
        for (key_type, key) in [(0, "g-here"), (1, "x-here"), (2, share_key)] {
            self.succeed(&ask!(find_coordinator::FindCoordinatorRequest, 6, {
                key_type: key_type, coordinator_keys: [key]
            }));
        }
        self.commit("g-here");
        self.commit("other-group");
        self.make_idle_share_group("g-share-idle");
        self.join(|epoch| {
            ask!(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest, 1, {
                group_id: "g-consumer", member_id: "the-member", member_epoch: epoch, rebalance_timeout_ms: 3_600_000,
                subscribed_topic_names: ["t-here"], topic_partitions: []
            })
        });
        self.join(|epoch| {
            ask!(share_group_heartbeat::ShareGroupHeartbeatRequest, 1, {
                group_id: "g-share", member_id: "the-member", member_epoch: epoch, subscribed_topic_names: ["t-here"]
            })
        });
        self.succeed(&groups::streams_member());
    }

    /// Sends heartbeats until the member has a partition.
    fn join(&mut self, heartbeat: fn(i64) -> Ask) {
        let deadline = Instant::now() + 3 * PATIENCE;
        let mut answer = self.succeed(&heartbeat(0));
        while named(&answer, "partitions").is_empty() {
            pause(deadline, &answer);
            answer = self.succeed(&heartbeat(number(&answer, "member_epoch")));
        }
    }

    fn set_transactions(&mut self) {
        for id in ["x-here", "other-transaction"] {
            let producer = self.succeed(&ask!(init_producer_id::InitProducerIdRequest, 4, {
                transactional_id: id, transaction_timeout_ms: 900_000
            }));
            self.succeed(&ask!(add_partitions_to_txn::AddPartitionsToTxnRequest, 3, {
                v3_and_below_transactional_id: id,
                v3_and_below_producer_id: (number(&producer, "producer_id")),
                v3_and_below_producer_epoch: (number(&producer, "producer_epoch")),
                v3_and_below_topics: [{name: "t-here", partitions: [0]}, {name: "other-topic", partitions: [0]}]
            }));
        }
    }

    fn set_users(&mut self) {
        self.succeed(&ask!(alter_user_scram_credentials::AlterUserScramCredentialsRequest, 0, {upsertions: [
            {name: "other-user", mechanism: 1, iterations: 4096, salt: (&[1; 16][..]), salted_password: (&[2; 32][..])}
        ]}));
        self.succeed(
            &ask!(alter_client_quotas::AlterClientQuotasRequest, 1, {entries: [{
                entity: [{entity_type: "client-id", entity_name: "other-client"}],
                ops: [{key: "producer_byte_rate", value: 1e6}]
            }]}),
        );
        let token = self.succeed(&ask!(create_delegation_token::CreateDelegationTokenRequest, 3, {
            owner_principal_type: "User", owner_principal_name: "u-owner", max_lifetime_ms: (-1),
            renewers: [{principal_type: "User", principal_name: (users::RENEWER)}]
        }));
        let Some(Value::Bytes(hmac)) = token.get("hmac") else {
            panic!("no HMAC in {token}");
        };
        self.hmac = hmac.clone();
        self.secrets.push(("the-token".to_owned(), hmac.to_vec()));
        let tokens = ask!(describe_delegation_token::DescribeDelegationTokenRequest, 3, {owners: null});
        until(&mut self.admin, &tokens, |answer| holds(answer, hmac));
    }
}

/// One record.
pub(super) fn batch() -> Bytes {
    finished(BatchBuilder::new())
}

/// The same, of a transaction that never began.
pub(super) fn transactional_batch() -> Bytes {
    let mut producer = Producer::NONE;
    (producer.id.0, producer.epoch.0, producer.base_sequence) = (999_999, 0, 0);
    finished(BatchBuilder::new().with_producer(producer).transactional())
}

fn finished(mut batch: BatchBuilder) -> Bytes {
    // Without a timestamp, so that it is not too old to be kept.
    batch.append(-1, None, Some(b"the-record"), &[]).unwrap();
    batch.build().unwrap()
}

fn number(answer: &Value, name: &str) -> i64 {
    match answer.get(name) {
        Some(Value::Int(number)) => *number,
        _ => panic!("no {name} in {answer}"),
    }
}

fn has_no_error(answer: &Value) -> bool {
    let mut fields = fields(answer).into_iter();
    fields.all(|(name, _, value)| !name.ends_with("error_code") || *value == Value::Int(0))
}

fn until(client: &mut Client, ask: &Ask, is_there: impl Fn(&Value) -> bool) -> Value {
    let deadline = Instant::now() + 3 * PATIENCE;
    loop {
        let answer =
            exchange(client, ask).unwrap_or_else(|instead| panic!("{instead} after {}", ask.request));
        if is_there(&answer) {
            return answer;
        }
        pause(deadline, &answer);
    }
}

fn pause(deadline: Instant, answer: &Value) {
    assert!(Instant::now() < deadline, "the scene is not set: still {answer}");
    std::thread::sleep(Duration::from_millis(20));
}
