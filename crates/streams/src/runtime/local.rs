//! The state that an instance has: which thread uses that of which task, and what nobody has used for long.
//!
//! A task's stores stay open when its thread lets go, so a promotion or a move to another thread finds them as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use std::{fs, io};

use client::{Resources, Uuid};

use super::marks::Checkpoint;
use crate::assignment::partitions;
use crate::config::StreamsConfig;
use crate::error::{Result, StreamsError};
use crate::processor::TaskId;
use crate::state::{MemoryEngine, SharedStore, StateDir, StoreId};
use crate::topology::Plan;

pub(super) type Stores = BTreeMap<StoreId, SharedStore>;

/// The role of a task on an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// An active task that is processing records.
    Active,
    /// An active task that is restoring its state.
    Restoring,
    /// A standby task, which maintains a replica of the state.
    Standby,
}

enum Use {
    By(Role),
    NoneSince(Instant),
}

/// The state of an instance. Its folder is locked while this lives.
pub(super) struct Local {
    plan: Arc<Plan>,
    resources: Resources,
    dir: StateDir,
    opened: Instant,
    tasks: BTreeMap<TaskId, (Stores, Use)>,
    pub(super) globals: Stores,
    /// The same after every restart.
    pub(super) process_id: Uuid,
}

impl Local {
    pub(super) fn open(plan: &Arc<Plan>, config: &StreamsConfig) -> Result<Local> {
        let path = config.state_dir.join(&config.application_id);
        let unusable = |error: io::Error| {
            StreamsError::State(format!(
                "cannot use state directory {}: {error}; choose another state.dir",
                path.display()
            ))
        };
        fs::create_dir_all(&path).map_err(unusable)?;
        let mut local = Local {
            plan: plan.clone(),
            resources: config.resources.clone(),
            dir: StateDir::open(&path.join("stores"), config.block_cache_bytes)?,
            opened: Instant::now(),
            tasks: BTreeMap::new(),
            globals: Stores::new(),
            process_id: process_id(&path).map_err(unusable)?,
        };
        for store in plan.global_stores() {
            let opened = local.open_store(None, store)?;
            local.globals.insert(store, opened);
        }
        for task in local.dir.names().iter().filter_map(|name| task_of(name)) {
            if task.subtopology < plan.subtopologies.len() {
                local.open_task(task)?;
            }
        }
        Ok(local)
    }

    fn name(&self, task: Option<TaskId>, store: StoreId) -> String {
        let name = &self.plan.stores[store.0].name;
        task.map_or_else(|| format!("global-{name}"), |task| format!("{task}-{name}"))
    }

    fn open_store(&self, task: Option<TaskId>, store: StoreId) -> Result<SharedStore> {
        let spec = &self.plan.stores[store.0];
        let engine = match spec.is_in_memory {
            true => Box::<MemoryEngine>::default(),
            false => self.dir.engine(&self.name(task, store))?,
        };
        let topic = self.plan.topic_of(store);
        Ok(SharedStore::new(
            topic,
            self.resources.clone(),
            spec.layout.clone(),
            engine,
        ))
    }

    fn open_task(&mut self, task: TaskId) -> Result {
        if !self.tasks.contains_key(&task) {
            let ids = self.plan.subtopologies[task.subtopology].stores.iter();
            let stores = ids.map(|id| Ok((*id, self.open_store(Some(task), *id)?)));
            let stores = stores.collect::<Result<Stores>>()?;
            self.tasks.insert(task, (stores, Use::NoneSince(Instant::now())));
        }
        Ok(())
    }

    /// The stores of a task, unless another thread has them still.
    pub(super) fn claim(&mut self, task: TaskId, role: Role) -> Result<Option<Stores>> {
        self.open_task(task)?;
        let free = self
            .tasks
            .get_mut(&task)
            .filter(|(_, usage)| matches!(usage, Use::NoneSince(_)));
        Ok(free.map(|(stores, usage)| {
            *usage = Use::By(role);
            stores.clone()
        }))
    }

    /// For the thread that has claimed a task; with `None` it lets go.
    pub(super) fn set_role(&mut self, task: TaskId, role: Option<Role>) {
        if let Some((_, usage)) = self.tasks.get_mut(&task) {
            *usage = role.map_or_else(|| Use::NoneSince(Instant::now()), Use::By);
        }
    }

    /// The tasks that threads have.
    pub(super) fn in_use(&self) -> impl Iterator<Item = (TaskId, Role, &Stores)> {
        self.tasks
            .iter()
            .filter_map(|(task, (stores, usage))| match usage {
                Use::By(role) => Some((*task, *role, stores)),
                Use::NoneSince(_) => None,
            })
    }

    /// All that are open.
    pub(super) fn stores(&self) -> Vec<SharedStore> {
        let all = self
            .tasks
            .values()
            .map(|(stores, _)| stores)
            .chain([&self.globals]);
        all.flat_map(Stores::values).cloned().collect()
    }

    /// Of each task with state here, the sum of its places in the changelogs.
    pub(super) fn offsets(&self) -> Result<BTreeMap<TaskId, i64>> {
        let mut sums = BTreeMap::new();
        for (task, (stores, _)) in &self.tasks {
            for store in partitions::logged(&self.plan, task.subtopology) {
                if let Some(offset) = Checkpoint::of(&stores[&store])?.offsets.get(&task.partition) {
                    *sums.entry(*task).or_default() += offset;
                }
            }
        }
        Ok(sums)
    }

    /// Removes what nobody has used for `state.cleanup.delay.ms`, the stores of earlier topologies included.
    pub(super) fn clean_up(&mut self, config: &StreamsConfig) -> Result {
        let is_old = |since: &Instant| since.elapsed() >= config.state_cleanup_delay;
        if !is_old(&self.opened) {
            return Ok(());
        }
        self.tasks
            .retain(|_, (_, usage)| !matches!(usage, Use::NoneSince(since) if is_old(since)));
        let of_tasks = self.tasks.iter().map(|(task, (stores, _))| (Some(*task), stores));
        let all = of_tasks.chain([(None, &self.globals)]);
        let kept = all.flat_map(|(task, stores)| stores.keys().map(move |store| (task, *store)));
        let kept: BTreeSet<String> = kept.map(|(task, store)| self.name(task, store)).collect();
        for name in self.dir.names().iter().filter(|name| !kept.contains(*name)) {
            tracing::info!(store = name, "deleting obsolete local state");
            self.dir.remove(name)?;
        }
        Ok(())
    }
}

fn task_of(name: &str) -> Option<TaskId> {
    let (subtopology, partition) = name.split_once('-')?.0.split_once('_')?;
    Some(TaskId {
        subtopology: subtopology.parse().ok()?,
        partition: partition.parse().ok()?,
    })
}

/// Reads it, or makes it. One that a crash has torn is replaced, which costs one transaction's timeout.
fn process_id(folder: &Path) -> io::Result<Uuid> {
    let path = folder.join("process-id");
    if let Some(id) = fs::read_to_string(&path)
        .ok()
        .and_then(|text| text.trim().parse().ok())
    {
        return Ok(id);
    }
    loop {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
        if let Some(id) = Uuid::from_random_bytes(bytes) {
            return fs::write(&path, format!("{id}\n")).map(|()| id);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{KeyValue, Record, Source, Topology, from_fn};

    #[test]
    fn one_thread_has_a_task_and_state_goes_when_nobody_has_used_it_for_long() {
        let mut topology = Topology::new();
        let source = topology.add_source("in", Source::topic("in"));
        let store = topology.add_store("s", KeyValue::<i64, i64>::new());
        topology.add_processor("p", &[source], &[store.id()], |_| {
            Ok(from_fn(|record: Record<i64, i64>, context| {
                context.forward(record)
            }))
        });
        let (folder, plan) = (
            tempfile::tempdir().unwrap(),
            Arc::new(Plan::new(&topology, "app").unwrap()),
        );
        let config = StreamsConfig::new("app", "a:1").state_dir(folder.path());
        let mut local = Local::open(&plan, &config).unwrap();
        let [kept, left] = [0, 1].map(|partition| TaskId {
            subtopology: 0,
            partition,
        });
        for task in [kept, left] {
            assert!(local.claim(task, Role::Active).unwrap().is_some());
        }
        assert!(local.claim(kept, Role::Standby).unwrap().is_none());
        local.set_role(left, None);
        drop(local.dir.engine("7_0-of-another-topology").unwrap());
        local.clean_up(&config).unwrap();
        assert_eq!(local.dir.names().len(), 3);
        local
            .clean_up(&config.state_cleanup_delay(Duration::ZERO))
            .unwrap();
        assert_eq!(local.dir.names(), ["0_0-s"]);
        assert!(local.claim(left, Role::Active).unwrap().is_some());
    }
}
