//! What a plan rests on, so that it is not applied once that has changed. It holds nothing that the plan does not show,
//! apart from topic ids.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError};
use serde::{Deserialize, Serialize};

use crate::topics::still_there;
use crate::{Change, OwnerKind, Plan, ResetTo};

/// The state of the cluster that a plan was made for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Basis {
    /// The ids of the topics that the change concerns, by name.
    pub topic_ids: BTreeMap<String, String>,
    /// The values that the change replaces, by the name of their step or partition.
    pub before: BTreeMap<String, Option<String>>,
}

impl Basis {
    /// That of a plan which was just made; `None` where its change needs none.
    pub async fn of(client: &Client, plan: &Plan) -> Result<Option<Basis>, ClientError> {
        let Some(topics) = topics_of(&plan.change) else {
            return Ok(None);
        };
        let names: Vec<String> = topics.into_iter().map(str::to_owned).collect();
        let described = still_there(client, &names).await?;
        let steps = plan.steps.iter().map(|it| (it.what.clone(), it.before.clone()));
        let offsets = plan.offsets.iter().map(|it| {
            let before = it.before.map(|offset| offset.to_string());
            (format!("{}-{}", it.topic, it.partition), before)
        });
        Ok(Some(Basis {
            topic_ids: described
                .into_iter()
                .map(|it| (it.name, it.id.to_string()))
                .collect(),
            before: steps.chain(offsets).collect(),
        }))
    }

    /// The first difference to the basis of the same change as planned now. A step that is no longer needed, such as the
    /// cancellation of a reassignment that has completed, is none.
    pub fn difference(&self, now: &Basis) -> Option<String> {
        let mut ids = now.topic_ids.iter();
        if let Some((name, _)) =
            ids.find(|(name, id)| self.topic_ids.get(*name).is_some_and(|was| was != *id))
        {
            return Some(format!("topic {name} was re-created since the plan"));
        }
        let mut values = now.before.iter();
        let (what, is) = values.find(|(what, is)| self.before.get(*what) != Some(*is))?;
        let was = self.before.get(what).and_then(Option::as_deref);
        let [was, is] = [was, is.as_deref()].map(|value| value.unwrap_or("none"));
        Some(format!("{what} has changed since the plan: was {was}, now {is}"))
    }
}

/// The topics that a change concerns; `None` for a change that needs no basis.
fn topics_of(change: &Change) -> Option<BTreeSet<&str>> {
    Some(match change {
        Change::AddPartitions { topic, .. } | Change::AbortHanging { topic, .. } => [topic.as_str()].into(),
        Change::AlterSettings { owner, .. } if owner.kind == OwnerKind::Topic => [owner.name.as_str()].into(),
        Change::ResetOffsets {
            to: ResetTo::Exact { offsets },
            ..
        } => offsets.iter().map(|it| it.topic.as_str()).collect(),
        Change::MoveReplicas { moves, .. } => moves.iter().map(|it| it.topic.as_str()).collect(),
        Change::DeleteOffsets { topics, .. } | Change::CancelMoves { topics } => {
            // As `orders` or `orders:0,1`.
            topics.iter().filter_map(|it| it.split(':').next()).collect()
        }
        Change::AlterSettings { .. }
        | Change::ResetOffsets { .. }
        | Change::DeleteGroups { .. }
        | Change::SetUser { .. }
        | Change::DeleteUsers { .. }
        | Change::AlterQuota { .. }
        | Change::SetCompatibility { .. }
        | Change::DeleteSubject { .. } => BTreeSet::new(),
        // These carry their topic ids themselves.
        Change::EmptyTopic { .. } | Change::DeleteTopics { .. } => return None,
        // These replace nothing, or name all that they remove.
        Change::CreateTopic { .. }
        | Change::CloneTopic { .. }
        | Change::CreateAcls { .. }
        | Change::DeleteAcls { .. }
        | Change::ElectLeaders { .. }
        | Change::RegisterSchema { .. } => return None,
        // A running producer changes its state with every transaction, and could never be fenced.
        Change::EndTransaction { .. } => return None,
    })
}
