//! Removing members from a group, so that their partitions go to others before their sessions end.

use wire::messages::leave_group::{LeaveGroupRequest, MemberIdentity};

use super::Outcomes;
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The members to remove from a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembersToRemove {
    /// All current members.
    All,
    /// The static members with these `group.instance.id` values.
    Instances(Vec<String>),
    /// The members with these member ids, as [`Client::describe_group`] returns them.
    Ids(Vec<String>),
}

impl Client {
    /// Removes members from a consumer group. The broker logs `reason`. Results are keyed by instance id for
    /// members selected that way, and otherwise by member id. A removed member that is still running rejoins.
    pub async fn remove_members(
        &self,
        group: &str,
        members: &MembersToRemove,
        reason: &str,
    ) -> Result<Outcomes<()>, ClientError> {
        let identity = |id: &str, instance: Option<&str>| MemberIdentity {
            member_id: if instance.is_some() { "" } else { id }.into(),
            group_instance_id: instance.map(Into::into),
            reason: Some(reason.into()),
        };
        let members: Vec<MemberIdentity> = match members {
            MembersToRemove::All => {
                let members = self.describe_group(group).await?.members;
                members
                    .iter()
                    .map(|it| identity(&it.id, it.instance_id.as_deref()))
                    .collect()
            }
            MembersToRemove::Instances(names) => names.iter().map(|it| identity("", Some(it))).collect(),
            MembersToRemove::Ids(ids) => ids.iter().map(|it| identity(it, None)).collect(),
        };
        if members.is_empty() {
            return Ok(Vec::new());
        }
        let request = LeaveGroupRequest {
            group_id: group.into(),
            members,
            ..LeaveGroupRequest::default()
        };
        let what = format!("removing members from group `{group}`");
        let response = self
            .ask_coordinator(group, &what, &request, |it| {
                BrokerError::check(it.error_code, None)
            })
            .await?;
        let outcomes = response.members.into_iter().map(|it| {
            let instance = it.group_instance_id.filter(|name| !name.is_empty());
            (
                instance.unwrap_or(it.member_id).to_string(),
                BrokerError::check(it.error_code, None),
            )
        });
        Ok(outcomes.collect())
    }
}
