//! What the log directories hold, for who administers them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use model::TopicPartition;

use super::{RemoteFigures, Replicas};

/// What a log directory holds.
#[derive(Debug)]
pub struct DirContent {
    pub path: PathBuf,
    /// The bytes of its file system, and those that can still be written; `None` where the directory is out of use.
    pub room: Option<(u64, u64)>,
    /// Why it is out of use, and what is being done.
    pub trouble: Option<String>,
    /// The bytes of each partition that was asked for, by topic.
    pub topics: BTreeMap<Arc<str>, Vec<(i32, u64)>>,
    /// The tiered ones among them that this broker leads.
    pub remote: BTreeMap<TopicPartition, RemoteFigures>,
}

impl Replicas {
    /// What each directory of `log.dirs` holds of the partitions that are asked for. Looks at the file systems.
    pub fn contents(&self, is_asked_for: impl Fn(&str, i32) -> bool) -> Vec<DirContent> {
        let contents = self.config.log_dirs.iter().map(|path| {
            let mut content = DirContent {
                path: path.clone(),
                room: None,
                trouble: None,
                topics: BTreeMap::new(),
                remote: BTreeMap::new(),
            };
            let working = self.dirs.working().find(|dir| dir.log_dir().path() == path);
            let Some(dir) = working else {
                let state = self.dir_states().into_iter().find(|state| state.path == *path);
                content.trouble = state.and_then(|state| state.trouble);
                return content;
            };
            match dir.room() {
                Ok(room) => content.room = Some(room),
                // Its keeper has not looked yet.
                Err(error) => content.trouble = Some(format!("cannot get file system statistics: {error}")),
            }
            for partition in dir.members() {
                let key = partition.topic_partition();
                if !is_asked_for(&key.topic, key.partition) {
                    continue;
                }
                if let Some(bytes) = partition.with(|replica, _| replica.log().size()) {
                    let sizes = content.topics.entry(key.topic.clone()).or_default();
                    sizes.push((key.partition, bytes));
                    content
                        .remote
                        .extend(partition.remote_figures().map(|it| (key.clone(), it)));
                }
            }
            content
        });
        contents.collect()
    }
}
