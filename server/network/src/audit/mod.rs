//! The audit log: who did what to which resource, allowed or refused, a line of JSON each (`docs/design/security.md`).
//!
//! Nobody waits for it. Lines go through a bounded queue to a thread of their own; what finds no room there, or on the disk,
//! is counted, and the log says how much it lacks. What anybody can cause has half of the queue, and a ration of the
//! files: it crowds out no change.

mod file;
mod line;
mod ration;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

use broker_config::AuditConfig;
use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use model::acl::{Operation, ResourceType};
use parking_lot::Mutex;
use wire::ApiKey;

use crate::request::ConnectionInfo;
use file::AuditFile;
use line::Line;
use ration::Rations;

/// The bytes of lines that may wait.
const QUEUE_BYTES_MAX: usize = 16 << 20;
/// The bytes from which lines are written without looking for more.
const WRITE_BYTES: usize = 64 << 10;
/// The maximum characters of a client-supplied name in the node's log.
const LOGGED_NAME_MAX: usize = 1024;

/// A request, as the log tells of it.
#[derive(Debug)]
pub struct Origin {
    /// Where it came in, and from whom.
    pub connection: Arc<ConnectionInfo>,
    /// The name that the client gives itself.
    pub client_id: String,
    /// Its API.
    pub(crate) api: ApiKey,
}

impl Origin {
    fn line(&self, event: &str) -> Line {
        let line = Line::of(event).by(&self.connection);
        line.with("client_id", &self.client_id)
            .with("api", self.api.name())
    }
}

/// What somebody asked for: an operation, a kind of resource, and its name, where the question is about one.
pub(crate) type Deed<'a> = (Operation, ResourceType, Option<&'a str>);

fn with_deed(line: Line, (operation, kind, name): Deed<'_>) -> Line {
    let line = line
        .with("operation", operation.name())
        .with("resource_type", kind.name());
    match name {
        Some(name) => line.with("resource", name),
        None => line,
    }
}

/// What is counted, whether there is a file or not.
#[derive(Debug, Default)]
pub struct Counts {
    /// Operations that were refused.
    pub refusals: AtomicU64,
    /// Logins and handshakes that failed.
    pub failed_authentications: AtomicU64,
    /// Lines that the file lacks.
    pub dropped: AtomicU64,
    queued_bytes: AtomicUsize,
}

/// The way to the audit log.
#[derive(Debug, Default)]
pub struct Audit {
    /// What is counted.
    pub counts: Arc<Counts>,
    /// `None` in it ends the thread.
    lines: Option<Sender<Option<String>>>,
    has_data: bool,
    thread: Mutex<Option<JoinHandle<()>>>,
    told: LogLimit,
    rations: Rations,
}

impl Audit {
    /// Opens the file and starts the thread, where there is to be a file.
    pub fn start(config: Option<&AuditConfig>) -> io::Result<Audit> {
        let Some(config) = config else {
            return Ok(Audit::default());
        };
        let (file, counts) = (AuditFile::open(config)?, Arc::<Counts>::default());
        let ((sender, lines), shared) = (channel(), counts.clone());
        let thread = std::thread::Builder::new()
            .name("audit".to_owned())
            .spawn(move || write(file, &lines, &shared))?;
        Ok(Audit {
            counts,
            lines: Some(sender),
            has_data: config.has_data,
            thread: Mutex::new(Some(thread)),
            told: LogLimit::new(),
            rations: Rations::default(),
        })
    }

    /// Somebody did not get in. `mechanism` is that of SASL, or `SSL`; `reason` holds no secret.
    pub fn authentication_failed(&self, connection: &ConnectionInfo, mechanism: &str, reason: &str) {
        Metrics::add(&self.counts.failed_authentications, 1);
        self.queue_rationed(connection, || {
            let line = Line::of("authentication")
                .by(connection)
                .with("mechanism", mechanism);
            line.with("reason", reason).with("outcome", "refused")
        });
    }

    /// Something was refused.
    pub fn refused(&self, origin: &Origin, deed: Deed<'_>) {
        Metrics::add(&self.counts.refusals, 1);
        let line = || with_deed(origin.line("authorization"), deed).with("outcome", "refused");
        self.queue_rationed(&origin.connection, line);
        if let Some(left_out) = self.told.permit() {
            let (connection, (operation, kind, name)) = (&origin.connection, deed);
            let resource = name.map(|name| format!("{name:.LOGGED_NAME_MAX$}"));
            tracing::warn!(
                principal = ?connection.principal,
                operation = %operation.name(),
                resource_type = %kind.name(),
                resource = resource.as_deref(),
                host = %connection.peer.ip(),
                listener = %connection.listener.name,
                client_id = ?format!("{:.LOGGED_NAME_MAX$}", origin.client_id),
                api = %origin.api.name(),
                left_out,
                "authorization failed"
            );
        }
    }

    /// Something was allowed. What nodes ask of each other all the time is left out.
    pub(crate) fn allowed(&self, origin: &Origin, deed: Deed<'_>) {
        use Operation::{Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete};
        // These ask whether the cluster may be altered, and leave it as it is.
        let only_asks = matches!(origin.api, ApiKey::WriteTxnMarkers | ApiKey::DescribeCluster);
        let room = match deed.0 {
            Create | Delete | Alter | AlterConfigs | CreateTokens if !only_asks => QUEUE_BYTES_MAX,
            // What a controller logs.
            ClusterAction if origin.api == ApiKey::IncrementalAlterConfigs => QUEUE_BYTES_MAX,
            operation if self.has_data && operation != ClusterAction => QUEUE_BYTES_MAX / 2,
            _ => return,
        };
        self.queue(room, || {
            with_deed(origin.line("authorization"), deed).with("outcome", "allowed")
        });
    }

    /// Something was done of which the resource that was asked for says too little, such as which ACL was made.
    pub fn changed(&self, origin: &Origin, change: &str) {
        self.queue(QUEUE_BYTES_MAX, || origin.line("change").with("change", change));
    }

    /// The same of what takes no right.
    pub(crate) fn changed_by_anybody(&self, origin: &Origin, change: &str) {
        self.queue_rationed(&origin.connection, || {
            origin.line("change").with("change", change)
        });
    }

    /// Has a line written that anybody can cause, unless its sender has had its ration.
    fn queue_rationed(&self, sender: &ConnectionInfo, line: impl FnOnce() -> Line) {
        if self.lines.is_none() {
            return;
        }
        let now_ms = steady_ms();
        match self.rations.of(sender).filter(|it| it.has_room(now_ms)) {
            Some(ration) => self.queue(QUEUE_BYTES_MAX / 2, || {
                let line = line();
                ration.take(line.bytes(), now_ms);
                line
            }),
            None => Metrics::add(&self.counts.dropped, 1),
        }
    }

    /// Has a line written, unless `room` bytes wait already. What is dropped is not made.
    fn queue(&self, room: usize, line: impl FnOnce() -> Line) {
        let Some(lines) = &self.lines else { return };
        let is_queued = self.counts.queued_bytes.load(Ordering::Relaxed) < room && {
            let line = line().finish();
            self.counts.queued_bytes.fetch_add(line.len(), Ordering::Relaxed);
            lines.send(Some(line)).is_ok()
        };
        if !is_queued {
            Metrics::add(&self.counts.dropped, 1);
        }
    }

    /// Has what waits written and made durable, and ends the thread.
    pub fn stop(&self) {
        let thread = self.thread.lock().take();
        if let (Some(lines), Some(thread)) = (&self.lines, thread) {
            // A thread that has ended needs no telling.
            let _ = lines.send(None);
            let _ = thread.join();
        }
    }
}

/// The thread.
fn write(mut file: AuditFile, lines: &Receiver<Option<String>>, counts: &Counts) {
    let failures = LogLimit::new();
    let (mut told, mut goes_on) = (0, true);
    while goes_on {
        let (mut text, mut count) = (String::new(), 0);
        let mut next = lines.recv().ok().flatten();
        goes_on = next.is_some();
        while let Some(line) = next.take() {
            text.push_str(&line);
            count += 1;
            if text.len() < WRITE_BYTES
                && let Ok(more) = lines.try_recv()
            {
                goes_on = more.is_some();
                next = more;
            }
        }
        counts.queued_bytes.fetch_sub(text.len(), Ordering::Relaxed);
        let dropped = counts.dropped.load(Ordering::Relaxed);
        if dropped > told {
            let lacking = (dropped - told).to_string();
            text.push_str(&Line::of("dropped").with("lines", &lacking).finish());
        }
        if text.is_empty() {
            continue;
        }
        match file.append(&text) {
            Ok(()) => told = dropped,
            Err(error) => {
                Metrics::add(&counts.dropped, count);
                if let Some(left_out) = failures.permit() {
                    tracing::error!(
                        left_out,
                        "cannot write to audit.log.file; dropping audit events until it is writable: {error}"
                    );
                }
            }
        }
    }
    file.sync();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::RequestContext;

    #[test]
    fn refusals_that_find_no_room_are_counted_and_crowd_out_no_change() {
        let dir = tempfile::tempdir().unwrap();
        let config = AuditConfig {
            file: dir.path().join("audit"),
            max_bytes: 1 << 20,
            max_files: 1,
            has_data: false,
        };
        let audit = Audit::start(Some(&config)).unwrap();
        let origin = Origin {
            connection: RequestContext::for_test(0).connection,
            client_id: "tool".to_owned(),
            api: ApiKey::DeleteTopics,
        };
        audit.authentication_failed(&origin.connection, "PLAIN", "wrong password");
        // As if the disk had not kept up.
        audit
            .counts
            .queued_bytes
            .fetch_add(QUEUE_BYTES_MAX / 2, Ordering::Relaxed);
        audit.refused(&origin, (Operation::Delete, ResourceType::Topic, Some("lost")));
        audit.allowed(
            &origin,
            (Operation::Describe, ResourceType::Topic, Some("unasked")),
        );
        audit.allowed(&origin, (Operation::Delete, ResourceType::Topic, Some("kept")));
        audit.stop();
        let log = std::fs::read_to_string(&config.file).unwrap();
        for part in [
            r#""mechanism":"PLAIN","reason":"wrong password","outcome":"refused""#,
            r#""operation":"DELETE","resource_type":"TOPIC","resource":"kept","outcome":"allowed""#,
            r#""event":"dropped","lines":"1""#,
        ] {
            assert!(log.contains(part), "{part} in {log}");
        }
        assert_eq!(log.lines().count(), 3, "{log}");
        assert_eq!(audit.counts.refusals.load(Ordering::Relaxed), 1);
    }

    #[test]
    fn a_flood_of_refusals_pushes_no_change_out_of_the_files() {
        let dir = tempfile::tempdir().unwrap();
        let config = AuditConfig {
            file: dir.path().join("audit"),
            max_bytes: 3 << 20,
            max_files: 1,
            has_data: false,
        };
        let audit = Audit::start(Some(&config)).unwrap();
        let origin = Origin {
            connection: RequestContext::for_test(0).connection,
            client_id: "x".repeat(256),
            api: ApiKey::Metadata,
        };
        audit.changed(&origin, "before");
        for _ in 0..20_000 {
            audit.refused(&origin, (Operation::Describe, ResourceType::Topic, Some("t")));
        }
        audit.changed(&origin, "after");
        audit.stop();
        let log = std::fs::read_to_string(&config.file).unwrap();
        for part in [
            r#""change":"before""#,
            r#""change":"after""#,
            r#""event":"dropped""#,
        ] {
            assert!(log.contains(part), "{part}");
        }
    }
}
