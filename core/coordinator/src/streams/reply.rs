//! What a member of a streams group is told.

use std::sync::Arc;

use super::StreamsGroup;
use super::heartbeat::StreamsHeartbeat;
use crate::catalog::StreamsSettings;
use crate::config::GroupConfig;
use crate::consumer::impatient_ms;
use crate::membership::{Endpoints, StreamsMembership};
use crate::record::{MemberState, Workload};
use crate::step::Context;
use crate::topology::Status;

impl StreamsGroup {
    /// The member had `before` when its heartbeat came.
    pub(super) fn reply<T>(
        &mut self,
        context: &Context<'_, T>,
        request: &StreamsHeartbeat,
        before: &Arc<Workload>,
        settings: &StreamsSettings,
    ) -> StreamsMembership {
        let held = self.facts.holding(&request.member);
        let is_news = !Arc::ptr_eq(before, &held) && before.tasks().ne(held.tasks());
        // A client says what it runs after an error: the answer that it lacks may have had news.
        let differs = request
            .owned
            .as_ref()
            .is_some_and(|owned| owned.iter().ne(held.tasks()));
        let tells = is_news || differs || request.epoch != before.epoch || request.topology.is_some();
        // Each step of each member changes the endpoints, and they are as large as the group.
        let waits = self.members() > GroupConfig::MAX_MEMBERS_TOLD_EACH_STEP && !self.is_stable();
        let endpoints_epoch = match waits {
            true => request.endpoints_epoch,
            false => self.endpoints_epoch(),
        };
        StreamsMembership {
            epoch: held.epoch,
            heartbeat_interval_ms: self.interval_ms(context.now.steady_ms, &held, settings),
            task_offset_interval_ms: settings.task_offset_interval_ms,
            acceptable_lag: settings.acceptable_lag,
            tasks: tells.then(|| held.tasks().map(|(task, role)| (task.clone(), *role)).collect()),
            statuses: self.statuses(&request.member, settings),
            endpoints_epoch,
            endpoints: (endpoints_epoch != request.endpoints_epoch).then(|| self.endpoints()),
            layout: self.own.layout.clone(),
            is_to_describe: self.wants_description(context, &request.member),
        }
    }

    fn interval_ms(&self, steady_ms: i64, held: &Workload, settings: &StreamsSettings) -> i32 {
        let usual = settings.timing.heartbeat_interval_ms;
        // Clients give missing source topics two intervals to appear.
        if self.own.layout.hindrance.is_some() {
            return usual;
        }
        let wait_ms = match held.state {
            MemberState::UnreleasedPartitions => 0,
            _ if self.is_assigning() => self.schedule.wait_ms(steady_ms),
            _ => return usual,
        };
        usual.min(impatient_ms(self.members()).max(i32::try_from(wait_ms).unwrap_or(0)))
    }

    fn statuses(&self, id: &str, settings: &StreamsSettings) -> Vec<Status> {
        let mut all = Vec::new();
        let Some(member) = self.facts.members.get(id) else {
            return all;
        };
        let topology_epoch = self.facts.own.topology.as_ref().map_or(0, |it| it.epoch);
        if member.topology_epoch < topology_epoch {
            all.push(Status::StaleTopology(member.topology_epoch, topology_epoch));
        }
        if self.is_assigning() {
            all.push(Status::AssignmentDelayed(self.schedule.delay()));
        }
        all.extend(self.own.layout.hindrance.clone());
        all.extend(self.own.shutdown.clone().map(Status::ShutdownApplication));
        let lacks = |key: &&Arc<str>| member.tags.iter().all(|(it, _)| it != *key);
        let lacking: Vec<&str> = settings.rack_tags.iter().filter(lacks).map(|it| &**it).collect();
        if !lacking.is_empty() {
            all.push(Status::MissingClientTags(lacking.join(", ")));
        }
        all
    }

    /// A hash, not a counter: clients only bring it back, and so it means the same to the next coordinator.
    fn endpoints_epoch(&self) -> i32 {
        if self.own.index.endpoints_hash == 0 {
            return 0;
        }
        let hash = self.own.index.endpoints_hash ^ self.own.layout.topics_hash;
        ((hash ^ hash >> 32) as i32 & i32::MAX).max(1)
    }

    fn endpoints(&self) -> Endpoints {
        Endpoints {
            members: self.facts.members.clone(),
            workloads: self.facts.holdings.clone(),
            topology: self.facts.own.topology.clone().unwrap_or_default(),
            layout: self.own.layout.clone(),
        }
    }
}
