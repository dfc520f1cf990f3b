//! Which log directories work.

use super::page::Page;
use crate::replicas::Replicas;

pub(super) fn write(page: &mut Page, replicas: &Replicas) {
    let states = replicas.dir_states();
    page.gauge(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "Log directories that are out of use: `gracchus cluster health` says why, and what is being done.",
        states.iter().filter(|state| state.trouble.is_some()).count(),
    );
    let mut offline = page.gauges(
        "kafka_log_logmanager_logdirectoryoffline",
        "1 where a log directory is out of use.",
    );
    for state in &states {
        let path = state.path.display().to_string();
        offline.add(
            &[("logdirectory", path.as_str())],
            u8::from(state.trouble.is_some()),
        );
    }
    let mut returns = page.counters(
        "gracchus_log_directory_returns_total",
        "How often a log directory was taken into use again: one that does so often is dying.",
    );
    for state in &states {
        let path = state.path.display().to_string();
        returns.add(&[("logdirectory", path.as_str())], state.returns);
    }
    page.gauge(
        "kafka_log_logmanager_cordonedlogdirectorycount",
        "Log directories that take no new replicas.",
        replicas.cordoned_dirs().len(),
    );
}
