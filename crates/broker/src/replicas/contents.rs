//! What the log directories hold, for who administers them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use super::Replicas;

/// What a log directory holds.
#[derive(Debug)]
pub(crate) struct DirContent {
    pub(crate) path: PathBuf,
    /// The bytes of its file system, and those that can still be written; `None` where the directory is out of use.
    pub(crate) room: Option<(u64, u64)>,
    /// Why it is out of use, and what is being done.
    pub(crate) trouble: Option<String>,
    /// The bytes of each partition that was asked for, by topic.
    pub(crate) topics: BTreeMap<Arc<str>, Vec<(i32, u64)>>,
}

impl Replicas {
    /// What each directory of `log.dirs` holds of the partitions that are asked for. Looks at the file systems.
    pub(crate) fn contents(&self, is_asked_for: impl Fn(&str, i32) -> bool) -> Vec<DirContent> {
        let (paths, states) = (self.config.log_dirs.iter(), self.dir_states());
        let contents = paths.map(|path| {
            let state = states.iter().find(|state| state.path == *path);
            let mut content = DirContent {
                path: path.clone(),
                room: None,
                trouble: state.and_then(|state| state.trouble.clone()),
                topics: BTreeMap::new(),
            };
            let working = self.dirs.working().find(|dir| dir.log_dir().path() == path);
            let Some(dir) = working else { return content };
            content.room = dir.room();
            for partition in dir.members() {
                let key = partition.topic_partition();
                if !is_asked_for(&key.topic, key.partition) {
                    continue;
                }
                if let Some(bytes) = partition.with(|replica, _| replica.log().size()) {
                    let sizes = content.topics.entry(key.topic.clone()).or_default();
                    sizes.push((key.partition, bytes));
                }
            }
            content
        });
        contents.collect()
    }
}
