//! One attempt to bring a log directory back: it is opened, or formatted where it is a new disk; its logs are recovered as
//! by a start; the controller hears of those that have less than they had; then it takes the place of the old one.
//! Kafka has no counterpart.
//!
//! A process that ends in between finds a directory that was not left in order, with a note of what it lacks.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_config::running::Reconfigured as _;
use broker_config::storage_dirs::{OpenedDir, is_formatted, open_again, open_dir, random_uuid};
use broker_runtime::descriptors::Descriptors;
use metadata::Image;
use model::{Offset, TopicPartition};
use node::directories::{Found, begin_serving, is_adopted, is_recreated, note_losses};
use scopeguard::{ScopeGuard, guard};
use storage::{DirLives, FolderKind, LastShutdown, MetaProperties, Shutdown};

use super::keeper::Keeper;
use super::slots::Slot;
use super::{Key, mounts};
use crate::replicas::dir::HostedDir;
use crate::replicas::load::{load_again, topic_config};
use crate::replicas::table::{Hosted, Topics};
use crate::replicas::{DiskMonitor, OpenReplicas, Replicas};

/// So often a directory comes back in the life of a process.
const RETURNS_MAX: usize = 100;

/// Releases a directory that does not get to serve.
type Unserved = ScopeGuard<Arc<HostedDir>, fn(Arc<HostedDir>)>;

fn release(dir: Arc<HostedDir>) {
    dir.forget_members();
    dir.log_dir().release();
}

/// A directory whose logs are open, and not served yet.
pub(super) struct Recovered {
    dir: Unserved,
    topics: Topics,
    /// How many replicas may have lost records.
    losses: usize,
}

fn words(error: impl std::fmt::Display) -> String {
    error.to_string()
}

/// A directory that works, for who looks which folders it has.
fn as_opened(dir: &HostedDir) -> Option<OpenedDir> {
    (!dir.is_failed()).then(|| OpenedDir {
        log_dir: dir.log_dir().clone(),
        directory_id: dir.id(),
        last_shutdown: LastShutdown {
            shutdown: Shutdown::Unclean,
            broker_epoch: None,
        },
        lives: DirLives::default(),
    })
}

impl Keeper {
    /// Opens the directory and recovers its logs.
    pub(super) fn reopen(&mut self) -> Result<Recovered, String> {
        let opened = self.open()?;
        // What is about to be back is not rebuilt from other brokers.
        self.slot.hope();
        let first = self
            .replicas()
            .dirs
            .first()
            .ok_or("this broker has no log directory")?;
        let dir: Unserved = guard(first.beside(&opened), release);
        let (topics, losses) = self.recover(&opened, &dir)?;
        Ok(Recovered { dir, topics, losses })
    }

    /// Serves the recovered logs.
    pub(super) fn serve(&self, recovered: Recovered) -> Option<Result<(), String>> {
        if let Err(error) = begin_serving(recovered.dir.log_dir(), self.replicas().broker_epoch()) {
            return Some(Err(words(error)));
        }
        let slot = self.slot.clone();
        self.on_loader(move |monitor| monitor.replicas.adopt(monitor, &slot, recovered))?;
        self.replicas().take_up_moves();
        Some(Ok(()))
    }

    fn open(&self) -> Result<OpenedDir, String> {
        if self.slot.returns() >= RETURNS_MAX {
            return Err(format!(
                "it has failed {RETURNS_MAX} times; replace the disk and restart this broker"
            ));
        }
        let path = &self.slot.path;
        if !is_formatted(&*self.disk, path).map_err(words)? {
            self.format()?;
        }
        let opened =
            open_again(&self.disk, &self.monitor.config, &self.monitor.cluster_id, path).map_err(words)?;
        match self.replicas().dirs.works(opened.directory_id) {
            true => Err("it has the same directory.id as another log directory; empty it".to_owned()),
            false => Ok(opened),
        }
    }

    /// Gives a new disk an id of its own. The directory itself is never made here: it may belong on a disk that is not there.
    fn format(&self) -> Result<(), String> {
        let (disk, path) = (&*self.disk, &self.slot.path);
        let entries = disk.list(path).map_err(|error| {
            format!(
                "it is missing or not mounted ({error}); restore it, or create an empty directory on a new \
                 disk"
            )
        })?;
        let was = mounts::noted_mount_point(disk, &self.monitor.config.metadata_log_dir, path);
        mounts::check_new_disk(&entries, was.as_deref(), mounts::mount_point(path).as_deref())?;
        let log_dir = open_dir(&self.disk, path).map_err(words)?;
        if log_dir.meta_properties().map_err(words)?.is_some() {
            // Somebody was faster.
            return Ok(());
        }
        for entry in entries.iter().filter(|entry| mounts::is_left_over(entry)) {
            disk.remove_file(&path.join(&entry.name)).map_err(words)?;
        }
        let directory_id = random_uuid().map_err(words)?;
        let meta = MetaProperties {
            cluster_id: self.monitor.cluster_id.to_string(),
            node_id: self.monitor.config.node_id,
            directory_id: Some(directory_id),
        };
        log_dir.write_meta_properties(&meta).map_err(words)?;
        tracing::warn!(
            "log directory {} is empty and on a mounted disk; formatted it with new directory id \
             {directory_id}",
            path.display()
        );
        Ok(())
    }

    /// Returns the logs, and how many replicas may have lost records.
    fn recover(&mut self, opened: &OpenedDir, dir: &Arc<HostedDir>) -> Result<(Topics, usize), String> {
        let (replicas, image) = (self.replicas().clone(), self.monitor.metadata.image());
        self.check_only_copies(opened, &image)?;
        self.slot
            .tell("log recovery is in progress, now that it is accessible again".to_owned());
        let open = OpenReplicas {
            opening: Arc::default(),
            config: self.monitor.running.config(),
            halt: self.monitor.halt.clone(),
            dirs: replicas.dirs.iter().filter_map(|dir| as_opened(dir)).collect(),
            image: image.clone(),
            descriptors: Descriptors::of_process(),
            ask_controller: replicas.ask_controller.clone(),
            metrics: replicas.metrics.clone(),
        };
        let members = replicas.dirs.iter().flat_map(|dir| dir.members());
        let served: BTreeSet<TopicPartition> = members.map(|it| it.topic_partition().clone()).collect();
        let (topics, repairs) =
            load_again(&open, opened, dir, served, &replicas.misplaced()).map_err(words)?;
        let lacking: BTreeSet<Key> = repairs.lacking.into_iter().collect();
        let losses = self
            .outages
            .recovered(&image, dir.id(), |key| match topics.partition(key.0, key.1) {
                Some(Hosted::Online(hosted)) => {
                    let end = hosted.bounds().map_or(Offset::ZERO, |(_, end)| end);
                    if lacking.contains(&key) {
                        Found::Damaged(end)
                    } else {
                        Found::Log(end)
                    }
                }
                Some(Hosted::Offline) => Found::Unreadable,
                None if replicas.partition_by_id(key.0, key.1).is_some() => Found::Elsewhere,
                None => Found::Missing,
            });
        let name = |(id, index): Key| format!("{}-{index}", image.topics.by_id(id).map_or("", |it| &it.name));
        let losses = losses.map_err(|key| {
            format!(
                "cannot open the log of {} (see the broker log for the cause); repair it, or delete its directory \
                 to replicate it from the leader",
                name(key)
            )
        })?;
        for (key, (end, before)) in losses.iter().filter_map(|loss| Some((loss.key, loss.ends?))) {
            tracing::error!(
                "{}: records lost on this replica: log end offset is {end}, but was {before} before its log \
                 directory failed",
                name(key)
            );
        }
        note_losses(&**dir, &losses).map_err(words)?;
        Ok((topics, losses.len()))
    }

    /// A replica whose folder is missing is made anew, empty, and may then be elected: not where nobody else has its records.
    fn check_only_copies(&self, opened: &OpenedDir, image: &Image) -> Result<(), String> {
        let id = opened.directory_id;
        let folders = opened.log_dir.partition_folders().map_err(words)?;
        for folder in folders.iter().filter(|it| it.kind != FolderKind::Deleted) {
            // Between the two names of a switch: in the table, without a log. Only a start can say which folder that is.
            let name = &folder.topic_partition;
            let served = self.replicas().partition(&name.topic, name.partition);
            if served.is_some_and(|it| it.is_gone()) {
                return Err(format!(
                    "{name} was moving between log directories when a disk failed; restart this broker to \
                     complete the move"
                ));
            }
        }
        let of_kind = |kind: FolderKind| -> BTreeSet<TopicPartition> {
            let found = folders.iter().filter(|folder| folder.kind == kind);
            found.map(|folder| folder.topic_partition.clone()).collect()
        };
        let (live, future) = (of_kind(FolderKind::Live), of_kind(FolderKind::Future));
        for (topic, index, partition) in image.topics.partitions() {
            let name = TopicPartition::new(topic.name.clone(), index);
            let is_assigned = partition.directory_of(self.monitor.config.node_id) == Some(id);
            let is_there = live.contains(&name) || self.replicas().partition_by_id(topic.id, index).is_some();
            if !is_assigned || is_there || partition.leader.is_some() {
                continue;
            }
            if future.contains(&name) {
                return Err(format!(
                    "{name} was moving to this directory and has no leader; restart this broker to complete \
                     the move"
                ));
            }
            let had_records = self.outages.reported_end(id, (topic.id, index)) > Some(Offset::ZERO);
            if had_records && !topic_config(image, &self.monitor.config, &topic.name).unclean_election {
                return Err(format!(
                    "the directory of {name} is missing and the partition has no leader; restore the \
                     directory, or discard its records with `gracchus config set --topic {} \
                     unclean.leader.election.enable=true`",
                    topic.name
                ));
            }
        }
        Ok(())
    }
}

impl Replicas {
    /// Takes a directory into use. On the loader's thread: the metadata may have changed since its logs were opened.
    fn adopt(&self, monitor: &DiskMonitor, slot: &Slot, recovered: Recovered) {
        let (dir, image) = (&ScopeGuard::into_inner(recovered.dir), monitor.metadata.image());
        dir.count_as_online();
        slot.put_back(dir.clone());
        self.reconfigure(&monitor.running.config());
        if let Err(error) = dir.start_threads().and_then(|()| self.scrub(dir, monitor)) {
            dir.fail(&format!("cannot start a thread: {error}"));
        }
        let offline = self.offline();
        let mut unwanted = Vec::new();
        self.table.update(|topics| {
            for key in &offline {
                if is_recreated(&image, self.config.node_id, *key, dir.id()) {
                    topics.remove_partition(key.0, key.1);
                }
            }
            unwanted = self.take_in(topics, &recovered.topics, &image);
        });
        self.retire(&unwanted);
        // The unwanted too: the controller may have yet to hear where they lie by now.
        self.revisit(
            recovered
                .topics
                .partitions()
                .map(|(topic, index, _)| (topic.id, index)),
        );
        self.revisit(offline);
        self.make_lost_anew(&image);
        dir.tell_news();
        tracing::warn!(
            "log directory {} is online again with {}, of which {} may have lost records",
            slot.path.display(),
            dir.member_names(),
            recovered.losses
        );
    }

    /// Puts what was found into the table. Yields what is no replica of this broker any more, or lies elsewhere by now.
    fn take_in(&self, topics: &mut Topics, found: &Topics, image: &Image) -> Vec<Hosted> {
        let mut unwanted = Vec::new();
        for topic in found.iter() {
            let config = topic_config(image, &self.config, &topic.name);
            for (index, hosted) in &topic.partitions {
                let is_served = || self.partition_by_id(topic.id, *index).is_some();
                if !is_adopted(image, self.config.node_id, (topic.id, *index), is_served) {
                    unwanted.push(hosted.clone());
                    continue;
                }
                if let Hosted::Online(hosted) = hosted
                    && hosted.config() != config
                {
                    hosted.set_config(&config);
                }
                topics.insert(&topic.name, topic.id, *index, hosted.clone());
            }
        }
        unwanted
    }
}
