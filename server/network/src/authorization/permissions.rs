//! The questions that handlers of records, topics, groups and transactions put to [`Rights`], with the error codes of their
//! refusals. Each is asked before anything is looked up: a refusal is the same for what exists and for what does not (rule 148).

use std::collections::BTreeSet;

use model::ErrorCode;
use model::acl::{Operation, Resource};

use super::Rights;

impl Rights {
    pub fn on_topic(&self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        let may = self.may(operation, Resource::topic(name));
        may.then_some(()).ok_or(ErrorCode::TopicAuthorizationFailed)
    }

    pub fn on_group(&self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        let may = self.may(operation, Resource::group(id));
        may.then_some(()).ok_or(ErrorCode::GroupAuthorizationFailed)
    }

    pub fn on_transaction(&self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        let may = self.may(operation, Resource::transactional_id(id));
        may.then_some(())
            .ok_or(ErrorCode::TransactionalIdAuthorizationFailed)
    }

    pub fn on_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        let may = self.may(operation, Resource::CLUSTER);
        may.then_some(()).ok_or(ErrorCode::ClusterAuthorizationFailed)
    }

    /// The topics of a subscription or of a group: all may be described, or the whole is refused.
    pub fn on_all_topics<'a>(&self, names: impl Iterator<Item = &'a str>) -> Result<(), ErrorCode> {
        if self.are_unbounded() {
            return Ok(());
        }
        let mut asked = BTreeSet::new();
        let mut distinct = names.filter(|name| asked.insert(*name));
        distinct.try_for_each(|name| self.on_topic(Operation::Describe, name))
    }

    /// Whether a topic stands in a list of all that there are.
    pub fn sees_topic(&self, name: &str) -> bool {
        self.could(Operation::Describe, Resource::topic(name))
    }

    /// Whether the sender may do what brokers do.
    pub fn are_a_brokers(&self) -> bool {
        self.could(Operation::ClusterAction, Resource::CLUSTER)
    }

    /// Whether it may be told what our own fields say of the cluster's insides.
    pub fn see_insides(&self) -> bool {
        self.are_a_brokers() || self.could(Operation::Describe, Resource::CLUSTER)
    }

    /// Whether it may make any topic, or this one.
    pub fn may_create_topic(&self, name: &str) -> bool {
        self.could(Operation::Create, Resource::CLUSTER) || self.may(Operation::Create, Resource::topic(name))
    }
}
