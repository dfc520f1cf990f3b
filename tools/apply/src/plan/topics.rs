//! Plans topics. Data is never moved: a change of the replication factor is left to `gracchus partition move`.

use anyhow::Result;
use client::{ConfigResource, NewPartitions, NewTopic};
use model::counted;
use views::moves::{Reassignments, reassignments_if_told};

use super::Planner;
use super::configs::key_lines;
use crate::spec::{Declared, Kind, Topic};
use crate::state::{is_reserved, replication_factor, topic_overrides, with_unit};
use crate::step::{Action, Step, Verb};

impl Planner<'_> {
    pub(super) async fn topics(&mut self) -> Result<()> {
        let (metadata, spec) = (self.client.refresh_all().await?, self.spec);
        let existing = spec.topics.keys().filter(|name| metadata.topic(name).is_some());
        let mut overrides = topic_overrides(self.client, existing.cloned()).await?;
        let moving = reassignments_if_told(self.client).await;
        for (name, declared @ Declared(topic, at)) in &spec.topics {
            let Some(now) = metadata.topic(name) else {
                self.plan.steps.push(creation(name, declared));
                continue;
            };
            self.layout(declared, now, &moving);
            self.config(
                &ConfigResource::Topic(name.clone()),
                name,
                &topic.config,
                &overrides.remove(name).unwrap_or_default(),
                at,
            );
        }
        for topic in metadata
            .topics()
            .filter(|it| !spec.topics.contains_key(&*it.name) && !spec.unmanaged.contains(&*it.name))
        {
            if !is_reserved(&topic.name) && self.prunes(Kind::Topics, &[&topic.name]) {
                let details = vec![format!(
                    "with all records in {}",
                    counted(topic.partitions.len(), "partition")
                )];
                self.plan.steps.push(Step {
                    details,
                    ..Step::new(Verb::Delete, &topic.name, Action::DeleteTopic(topic.id), None)
                });
            }
        }
        Ok(())
    }

    fn layout(&mut self, Declared(topic, at): &Declared<Topic>, now: &client::Topic, moving: &Reassignments) {
        let (name, count, factor) = (&*now.name, now.partitions.len(), replication_factor(now, moving));
        if let Some(wanted) = topic
            .replication_factor
            .filter(|it| usize::try_from(*it) != Ok(factor))
        {
            let command = format!("gracchus partition move {name} --replication-factor {wanted}");
            self.reject(
                at,
                format!("topic {name} has replication factor {factor}; reassign it first with `{command}`"),
            );
        }
        match topic.partitions.map(|it| (it, it.unsigned_abs() as usize)) {
            Some((_, wanted)) if wanted < count => self.reject(
                at,
                format!("topic {name} has {count} partitions; cannot reduce to {wanted}"),
            ),
            Some((number, wanted)) if wanted > count => {
                let action = Action::AddPartitions(NewPartitions {
                    topic: name.to_owned(),
                    count: number,
                    assignments: Vec::new(),
                });
                let details = vec![format!(
                    "partitions: {count} -> {wanted}  (keys may map to other partitions)"
                )];
                self.plan.steps.push(Step {
                    details,
                    ..Step::new(Verb::Update, name, action, Some(at))
                });
            }
            _ => {}
        }
    }
}

fn creation(name: &str, Declared(topic, at): &Declared<Topic>) -> Step {
    let new = NewTopic {
        name: name.to_owned(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: topic
            .config
            .iter()
            .map(|(key, it)| (key.clone(), it.0.clone()))
            .collect(),
        ..NewTopic::default()
    };
    let layout = [
        topic.partitions.map(|it| format!("partitions: {it}")),
        topic
            .replication_factor
            .map(|it| format!("replication_factor: {it}")),
    ];
    let configs = new
        .configs
        .iter()
        .map(|(key, value)| format!("{key}: {}", with_unit(key, value)));
    let details = layout.into_iter().flatten().chain(configs).collect();
    Step {
        details,
        key_lines: key_lines(&topic.config),
        ..Step::new(Verb::Create, name, Action::CreateTopic(new), Some(at))
    }
}
