//! Which log directories work.

use broker_replicas::Replicas;
use broker_runtime::metrics::page::Page;

pub(super) fn write(page: &mut Page, replicas: &Replicas) {
    let states = replicas.dir_states();
    page.gauge(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "Offline log directories. `gracchus cluster health` shows the cause and the recovery status.",
        states.iter().filter(|state| state.trouble.is_some()).count(),
    );
    let mut offline = page.gauges(
        "kafka_log_logmanager_logdirectoryoffline",
        "1 if the log directory is offline.",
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
        "Times that the log directory came back online. A rising count indicates a failing disk.",
    );
    for state in &states {
        let path = state.path.display().to_string();
        returns.add(&[("logdirectory", path.as_str())], state.returns);
    }
    page.gauge(
        "kafka_log_logmanager_cordonedlogdirectorycount",
        "Cordoned log directories, which receive no new replicas.",
        replicas.cordoned_dirs().len(),
    );
}
