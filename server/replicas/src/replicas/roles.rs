//! What the metadata log says becomes what this broker hosts: partitions are made, led, configured, deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_config::TopicConfig;
use broker_runtime::clock::now_ms;
use metadata::image::{DIRECTORY_LOST, Partition, Topic};
use metadata::{Delta, Image};
use model::{Offset, TopicPartition, Uuid};
use node::affected;
use node::checkpoints::{Checkpointed as _, finish_deletion};
use node::directories::{Doubts, Placement, assigned_dir, has_lost_dir};
use node::lifecycle::has_registration;
use replication::RoleByImage;
use storage::{FolderKind, JournalKey, OpenError};

use super::Replicas;
use super::dir::{HostedDir, is_out_of_space};
use super::load::{is_replica, topic_config, unique};
use super::log_summary::Burst;
use super::partition::HostedPartition;
use super::syncer::sync_now;
use super::table::Hosted;
use super::threads::in_parallel;

/// So many partitions are made at a time: each waits for a few syncs, which the disk merges.
const PARALLEL: usize = 8;

/// A partition that is to be hosted as the image says.
struct Job<'a> {
    topic: &'a Arc<Topic>,
    index: i32,
    partition: &'a Arc<Partition>,
    hosted: Option<Arc<HostedPartition>>,
    /// Set unless it is hosted.
    placement: Option<Placement>,
    config: Arc<TopicConfig>,
    role: RoleByImage,
}

impl Job<'_> {
    /// Whether it creates or syncs a log, or needs a lock that a stalled write may hold.
    fn waits_for_disk(&self) -> bool {
        self.hosted.as_ref().is_none_or(|it| it.is_locked())
            || matches!(&self.role, RoleByImage::Leads(it) if it.is_recovering)
    }
}

impl Replicas {
    /// Acts on a change of the metadata. When this returns, what the image says is led here is served here. Called by
    /// the loader, one change at a time, before anybody else is shown the image. What is older than this
    /// broker's registration is left to [`Replicas::become_as`].
    pub fn apply(self: &Arc<Self>, image: &Image, delta: &Delta) {
        // With its registration a broker loses all that it leads, and has to know.
        let is_unregistered = image.cluster.broker(self.config.node_id).is_none();
        if !self.is_acted_on(image) && !is_unregistered {
            return;
        }
        self.throttles.apply(image, delta);
        self.delete_topics(affected::deleted_topics(delta));
        self.host(image, affected::changed_partitions(image, delta));
        self.apply_brokers(image, delta);
        self.apply_configs(image, delta);
        self.tiering.wake();
    }

    /// Becomes what an image says as a whole, at the start: makes, leads and follows what it has, and deletes what it has not.
    pub fn become_as(self: &Arc<Self>, image: &Image) {
        if !self.is_acted_on(image) {
            return;
        }
        let topics = self.topics();
        let gone = topics
            .iter()
            .filter(|topic| image.topics.by_id(topic.id).is_none());
        self.delete_topics(gone.map(|topic| topic.id).collect());
        self.throttles.apply(image, &Delta::of_whole(image));
        self.leave_hidden(image);
        self.note_racks(image);
        // The logs were opened by an older image.
        for topic in self.topics().iter() {
            let config = topic_config(image, &self.config, &topic.name);
            for hosted in topic.partitions.values().filter_map(Hosted::online) {
                if hosted.config() != config {
                    hosted.set_config(&config);
                }
            }
        }
        self.host(image, image.topics.partitions().collect());
    }

    /// Whether an image has the registration of this process.
    fn is_acted_on(&self, image: &Image) -> bool {
        let epoch = self.broker_epoch();
        epoch.is_some_and(|epoch| has_registration(image, self.config.node_id, epoch))
    }

    /// Brokers came, went, or may be in sync again: it concerns who leads partitions that they have.
    fn apply_brokers(self: &Arc<Self>, image: &Image, delta: &Delta) {
        if delta.brokers.is_empty() {
            return;
        }
        self.note_racks(image);
        if affected::may_rebuild(delta, self.config.node_id) {
            self.revisit_offline();
        }
        let led = affected::led_with_changed_followers(image, delta, self.config.node_id);
        if !led.is_empty() {
            self.host(image, led);
        }
    }

    /// While a directory is out of use, a partition that is in none of the others may lie there. Where the metadata log
    /// assigns it no directory (before KIP-858) it would be made anew, empty, and hide its records.
    fn leave_hidden(&self, image: &Image) {
        let working = self.dirs.working().count();
        if working == self.config.log_dirs.len() {
            return;
        }
        let is_hidden = |topic: &Topic, index: i32, partition: &Partition| {
            is_replica(partition, self.config.node_id)
                && assigned_dir(partition, self.config.node_id).is_none()
                && self.hosted(topic.id, index).is_none()
        };
        let all = image.topics.partitions();
        let hidden: Vec<_> = all
            .filter(|(topic, index, partition)| is_hidden(topic, *index, partition))
            .collect();
        self.table.update(|topics| {
            for (topic, index, _) in hidden {
                topics.insert(&topic.name, topic.id, index, Hosted::Offline);
            }
        });
    }

    /// Partitions that could not be made for want of room or descriptors, if there may be some by now, and those whose
    /// directory has gone or come.
    pub fn unhosted(&self) -> Vec<(Uuid, i32)> {
        let mut again = self.keepers.take_revisits();
        if !self.dirs.iter().any(|dir| dir.is_full()) {
            again.extend(self.unhosted.lock().iter());
        }
        again
    }

    /// The directories that do not work any more.
    pub fn failed_dirs(&self) -> Vec<Uuid> {
        self.dirs.failed()
    }

    /// Full directories, and offline replicas that no failed directory explains. The metadata shows neither.
    pub fn local_errors(&self) -> Vec<String> {
        let full = self.dirs.working().filter(|dir| dir.is_full());
        let mut errors = Vec::from_iter(
            full.map(|dir| format!("log directory {} is full", dir.log_dir().path().display())),
        );
        let topics = self.topics();
        let offline = crate::replicas::log_summary::PartitionList::of(
            topics
                .offline()
                .map(|(topic, index)| format!("{}-{index}", topic.name)),
        );
        if offline.count() > 0 && self.dirs.working().count() == self.config.log_dirs.len() {
            errors.push(format!("cannot open the logs of {offline}"));
        }
        errors
    }

    /// The directories that take no new partitions.
    pub fn cordoned_dirs(&self) -> Vec<Uuid> {
        Vec::clone(&self.cordoned.load())
    }

    /// Whether a directory works, and is not cordoned.
    pub(super) fn takes_replicas(&self, dir: &HostedDir) -> bool {
        !dir.is_failed() && !self.cordoned.load().contains(&dir.id())
    }

    /// Returns when there was something for the controller since the last call: a directory failed, or a replica lies where
    /// the controller does not know it.
    pub async fn news(&self) {
        match self.dirs.first() {
            Some(dir) => dir.news().await,
            None => std::future::pending().await,
        }
    }

    /// Puts a directory out of use.
    #[cfg(any(test, feature = "testing"))]
    pub fn fail_dir(&self, path: &std::path::Path) {
        let mut dirs = self.dirs.iter();
        dirs.find(|dir| dir.log_dir().path() == path)
            .expect("the path is that of a log directory")
            .fail("test");
    }

    fn host(self: &Arc<Self>, image: &Image, partitions: Vec<(&Arc<Topic>, i32, &Arc<Partition>)>) {
        let mut configs: BTreeMap<Uuid, Arc<TopicConfig>> = BTreeMap::new();
        let (mut jobs, mut gone) = (Vec::new(), Vec::new());
        for (topic, index, partition) in partitions {
            if !is_replica(partition, self.config.node_id) {
                if self.gives_up(image, (&**topic, index, &**partition)) {
                    gone.push((topic, index));
                }
                continue;
            }
            let config = configs
                .entry(topic.id)
                .or_insert_with(|| topic_config(image, &self.config, &topic.name))
                .clone();
            let (key, known) = ((topic.id, index), self.hosted(topic.id, index));
            let hosted = known.as_ref().and_then(Hosted::online).cloned();
            let place =
                |doubts: &mut Doubts| doubts.place(image, key, self.dirs.slots(), || config.unclean_election);
            let placement = hosted.is_none().then(|| self.with_doubts(place));
            // One that only lacked space or descriptors is tried again.
            let is_offline = matches!(known, Some(Hosted::Offline)) && !self.unhosted.lock().contains(&key);
            if is_offline && placement.is_some_and(Placement::keeps_offline) {
                continue;
            }
            jobs.push(Job {
                topic,
                index,
                partition,
                hosted,
                placement,
                role: self.role(image, &topic.name, partition, &config),
                config,
            });
        }
        let made = self.run(jobs);
        if !made.is_empty() {
            self.table.update(|topics| {
                for (topic, index, hosted) in made {
                    topics.insert(&topic.name, topic.id, index, hosted);
                }
            });
        }
        // Last, for it waits for the disk: clients wait for the new leaders among the others.
        self.delete_partitions(&gone);
    }

    fn role(&self, image: &Image, topic: &str, partition: &Partition, config: &TopicConfig) -> RoleByImage {
        RoleByImage::of(
            image,
            topic,
            partition,
            self.config.node_id,
            config.min_insync_replicas,
        )
    }

    /// Runs the jobs, and returns the partitions that are new to the table.
    fn run<'a>(self: &Arc<Self>, jobs: Vec<Job<'a>>) -> Vec<(&'a Arc<Topic>, i32, Hosted)> {
        // Clients wait for role changes, which take less time than starting a thread.
        let (mut on_disk, in_memory): (Vec<_>, Vec<_>) = jobs.into_iter().partition(Job::waits_for_disk);
        for job in &in_memory {
            self.run_one(job);
        }
        on_disk.sort_by_key(|job| job.hosted.is_none());
        let made = in_parallel(on_disk, PARALLEL, |job| {
            let hosted = self.run_one(&job);
            job.hosted.is_none().then_some((job.topic, job.index, hosted))
        });
        made.into_iter().flatten().collect()
    }

    fn run_one(self: &Arc<Self>, job: &Job<'_>) -> Hosted {
        let hosted = match &job.hosted {
            Some(hosted) => hosted.clone(),
            None if self.would_hide_move((job.topic.id, job.index), job.partition) => return Hosted::Offline,
            None => match self.create(job) {
                Some(hosted) => hosted,
                None => return Hosted::Offline,
            },
        };
        self.take_role(&hosted, &job.role, job.partition.partition_epoch);
        self.unhosted.lock().remove(&(job.topic.id, job.index));
        self.note_place(&hosted, job.partition.directory_of(self.config.node_id));
        Hosted::Online(hosted)
    }

    fn take_role(self: &Arc<Self>, hosted: &Arc<HostedPartition>, role: &RoleByImage, partition_epoch: i32) {
        hosted.apply_role(role, partition_epoch);
        let RoleByImage::Leads(leadership) = role else {
            return;
        };
        if leadership.is_recovering {
            // There may be no follower whose fetch would be the occasion to say that it is over.
            sync_now(std::slice::from_ref(hosted));
        }
        if leadership.members.len() > 1 || leadership.is_recovering {
            // A follower that never asks is late one day, though nobody produces.
            self.watch_lag(hosted);
            self.propose_if_wanted(hosted);
        }
    }

    /// Has a partition tried again later, unless it is assigned to a failed directory: the controller learns of that.
    fn hosting_failed(&self, job: &Job<'_>, dir: &HostedDir) {
        if !dir.is_failed() || job.placement != Some(Placement::In(dir.id())) {
            self.unhosted.lock().insert((job.topic.id, job.index));
        }
    }

    fn create(&self, job: &Job<'_>) -> Option<Arc<HostedPartition>> {
        let partition = TopicPartition::new(job.topic.name.clone(), job.index);
        let dir = self.dir_for(job)?;
        let preferred = self.take_preferred_dir(&partition);
        let dir = preferred.as_ref().unwrap_or(dir);
        self.set_unopened_aside(&job.topic.name, job.index, &Hosted::Offline);
        if dir.identity.get().is_some() {
            dir.look_at_place();
        }
        if dir.is_failed() {
            self.hosting_failed(job, dir);
            return None;
        }
        match dir.create_log(
            &partition,
            job.topic.id,
            Arc::new(job.config.log.clone()),
            now_ms(),
        ) {
            Ok(log) => {
                let config = job.config.clone();
                let hosted = HostedPartition::new(log, job.topic.id, dir.clone(), config, Offset::ZERO);
                let hosted = Arc::new(hosted);
                dir.join(&hosted);
                Some(hosted)
            }
            Err(OpenError::Disk { error, .. }) => {
                dir.write_problem(&format!("write to {partition}"), &error);
                self.hosting_failed(job, dir);
                None
            }
            Err(error) => {
                tracing::error!("{partition}: cannot create the log: {error}");
                None
            }
        }
    }

    /// The directory for a new log.
    fn dir_for(&self, job: &Job<'_>) -> Option<&Arc<HostedDir>> {
        let working = || self.dirs.working();
        // One that takes no new partitions is better than none.
        let fewest =
            || working().min_by_key(|dir| (!self.takes_replicas(dir), dir.is_full(), dir.member_count()));
        match job.placement? {
            Placement::Any | Placement::Rebuild => fewest(),
            Placement::Wait => {
                let (topic, index) = (&job.topic.name, job.index);
                tracing::warn!(
                    "{topic}-{index}: the log directory of this replica is lost; the replica is rebuilt once \
                     another broker is the leader; if no replica is left, recreate the partition empty with \
                     `gracchus config set --topic {topic} unclean.leader.election.enable=true`"
                );
                None
            }
            Placement::In(id) => working().find(|dir| dir.id() == id),
        }
    }

    /// Whether the directory of a replica is gone for good, as after a change of the disk.
    pub(super) fn has_lost_dir(&self, partition: &Partition) -> bool {
        has_lost_dir(self.dirs.slots(), partition, self.config.node_id)
    }

    /// Replicas that lie in another directory than the metadata log says, and in which.
    pub fn misplaced(&self) -> Vec<((Uuid, i32), Uuid)> {
        self.misplaced
            .lock()
            .iter()
            .map(|(key, dir)| (*key, *dir))
            .collect()
    }

    /// Replicas that do not work while their directory does, and that others in sync wait for. The controller knows of
    /// directories only: told that they lie in one that is lost, it takes them out of the in-sync set and has another lead.
    pub fn lost(&self, image: &Image) -> Vec<((Uuid, i32), Uuid)> {
        let mut all = Vec::from_iter(self.unhosted.lock().iter().copied());
        for dir in self.dirs.iter() {
            all.extend(dir.broken.lock().iter());
        }
        let is_waited_for = |(id, index): &(Uuid, i32)| {
            let partition = image.topics.by_id(*id).and_then(|topic| topic.partition(*index));
            partition.is_some_and(|it| it.isr.len() > 1 && it.isr.contains(&self.config.node_id))
        };
        all.into_iter()
            .filter(is_waited_for)
            .map(|key| (key, DIRECTORY_LOST))
            .collect()
    }

    fn hosted(&self, topic: Uuid, index: i32) -> Option<Hosted> {
        self.topics().partition(topic, index).cloned()
    }

    fn delete_topics(&self, ids: Vec<Uuid>) {
        if ids.is_empty() {
            return;
        }
        self.unhosted.lock().retain(|(id, _)| !ids.contains(id));
        self.misplaced.lock().retain(|(id, _), _| !ids.contains(id));
        let mut removed = Vec::new();
        self.table
            .update(|topics| removed.extend(ids.into_iter().filter_map(|id| topics.remove(id))));
        self.retire(removed.iter().flat_map(|topic| topic.partitions.values()));
        for topic in &removed {
            for (index, hosted) in &topic.partitions {
                self.set_unopened_aside(&topic.name, *index, hosted);
            }
        }
    }

    /// Whether a replica here is one no longer. If it has led, who waits there hears at once who leads now.
    fn gives_up(&self, image: &Image, (topic, index, partition): (&Topic, i32, &Partition)) -> bool {
        let hosted = self.hosted(topic.id, index);
        if let Some(Hosted::Online(hosted)) = &hosted {
            let role = self.role(image, &topic.name, partition, &hosted.config());
            hosted.apply_role(&role, partition.partition_epoch);
        }
        hosted.is_some()
    }

    /// Deletes replicas that have moved to other brokers, with one sync for all.
    fn delete_partitions(&self, gone: &[(&Arc<Topic>, i32)]) {
        if gone.is_empty() {
            return;
        }
        let mut removed = Vec::new();
        self.table.update(|topics| {
            for (topic, index) in gone {
                let hosted = topics.remove_partition(topic.id, *index);
                removed.extend(hosted.map(|hosted| (*topic, *index, hosted)));
            }
        });
        self.retire(removed.iter().map(|(_, _, hosted)| hosted));
        let mut deleted = Burst::default();
        for (topic, index, hosted) in &removed {
            let name = format!("{}-{index}", topic.name);
            match deleted.admits(&name) {
                true => tracing::info!(
                    event = "replica_deleted",
                    topic = &*topic.name,
                    partition = index,
                    "{name} was reassigned; deleting the local replica"
                ),
                false => tracing::debug!("{name} was reassigned; deleting the local replica"),
            }
            self.unhosted.lock().remove(&(topic.id, *index));
            self.misplaced.lock().remove(&(topic.id, *index));
            self.set_unopened_aside(&topic.name, *index, hosted);
        }
        if let Some(rest) = deleted.rest() {
            let (event, count) = ("replica_deleted_summary", rest.count());
            tracing::info!(
                event,
                count,
                "also deleting the local replicas of {rest} after reassignment"
            );
        }
    }

    /// A partition whose log could not be opened still has its folder, which one made anew under its name would take, with
    /// the old records. Kept beside, as a start keeps what is no partition of this broker's.
    fn set_unopened_aside(&self, topic: &Arc<str>, index: i32, hosted: &Hosted) {
        let Hosted::Offline = hosted else { return };
        let partition = TopicPartition::new(topic.clone(), index);
        for dir in self.dirs.working() {
            let log_dir = dir.log_dir();
            if !log_dir.forget_unopened(&partition) {
                continue;
            }
            let path = log_dir.partition_path(&partition);
            match log_dir.retire_folder(&path, FolderKind::Stray, unique()) {
                Ok(kept) => tracing::warn!(
                    "{partition} was deleted or recreated while it was offline; its old directory was \
                     renamed to {}; delete it if it is not needed",
                    kept.display()
                ),
                Err(error) => dir.write_failed(&partition, &error),
            }
        }
    }

    /// Takes partitions out of use. Their folders have other names at once, so that their own names are free for other
    /// topics, and one sync a directory makes that durable: the controller waits here, however many there are. The
    /// files go after `file.delete.delay.ms`.
    pub(super) fn retire<'h>(&self, all: impl IntoIterator<Item = &'h Hosted>) {
        let mut renamed: Vec<(&Arc<HostedDir>, Vec<JournalKey>)> = Vec::new();
        for hosted in all {
            let Hosted::Online(hosted) = hosted else { continue };
            self.end_moves_of(hosted);
            let dir = hosted.dir();
            if !self.rename(hosted) {
                continue;
            }
            match renamed.iter_mut().find(|(other, _)| Arc::ptr_eq(other, dir)) {
                Some((_, keys)) => keys.push(hosted.journal_key()),
                None => renamed.push((dir, vec![hosted.journal_key()])),
            }
        }
        for (dir, keys) in renamed {
            if let Err(error) = finish_deletion(dir.log_dir(), || dir.void_in_journal(&keys)) {
                dir.write_problem("deletion of partitions", &error);
            }
        }
    }

    /// Gives the folder of a partition out of use its other name; whether the old one is free.
    fn rename(&self, hosted: &HostedPartition) -> bool {
        let dir = hosted.dir();
        dir.leave(hosted.topic_partition());
        // Open files go with the log; who still sends from them keeps them alive.
        // A failed directory may hang, and its next load sets the partition aside.
        let Some(log) = hosted.take_log().filter(|_| !dir.is_failed()) else {
            return false;
        };
        let path = log.dir().to_owned();
        drop(log);
        match dir.log_dir().rename_folder(&path, FolderKind::Deleted, unique()) {
            Ok(retired) => {
                self.upkeep
                    .remove_later(dir.clone(), retired, hosted.file_delete_delay_ms());
                true
            }
            // A name takes room too. Left where it is, the folder would fill the disk until the next start.
            Err(error) if is_out_of_space(&error) && dir.log_dir().remove_folder(&path).is_ok() => true,
            Err(error) => {
                dir.write_failed(hosted.topic_partition(), &error);
                false
            }
        }
    }

    fn apply_configs(self: &Arc<Self>, image: &Image, delta: &Delta) {
        let topics = self.topics();
        let configure = |name: &str| {
            let Some(topic) = topics.by_name(name) else { return };
            let config = topic_config(image, &self.config, name);
            let known = image.topics.by_id(topic.id);
            for (index, hosted) in &topic.partitions {
                let Hosted::Online(hosted) = hosted else { continue };
                hosted.set_config(&config);
                // With the least that must be in sync comes who is.
                if let Some(partition) = known.and_then(|known| known.partition(*index)) {
                    let role = self.role(image, name, partition, &config);
                    self.take_role(hosted, &role, partition.partition_epoch);
                }
            }
            if let Some(known) = known.filter(|_| config.unclean_election) {
                let all = (topic.partitions.keys())
                    .filter_map(|index| Some((known, *index, known.partition(*index)?)));
                self.host(image, all.filter(|(_, _, it)| it.leader.is_none()).collect());
            }
        };
        let names = affected::reconfigured_topics(image, delta, self.config.node_id);
        names.into_iter().for_each(configure);
    }
}

#[cfg(test)]
mod tests;
