//! The certificates of a node's listeners and what it shows to other nodes, kept up with its settings and their files.
//!
//! A thread of its own reads them anew; what cannot be used never takes the place of what works, and connections that are
//! open go on as they are. A node whose listeners are all plain has no such thread.

mod principal;
mod stores;
mod trusted;
pub mod web;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use model::config::ConfigError;
use parking_lot::Mutex;
use transport::{OpenOptions, RequestError, Security};

pub(crate) use self::stores::ListenerTls;
use crate::config::{ConfigErrors, Listener, NodeConfig, Review, SecuredConfig, SecurityProtocol};
use crate::running::Reconfigured;

/// How often the files are looked at.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// How often a certificate that expires is warned of.
const WARN_EVERY: Duration = Duration::from_secs(3600);

/// How connections to one kind of node are secured at present, or why none can be made; at first not at all.
#[derive(Clone, Debug)]
pub struct Way(Arc<Mutex<Result<Security, ConfigError>>>);

impl Default for Way {
    fn default() -> Way {
        Way::new(Ok(Security::default()))
    }
}

impl Way {
    fn new(security: Result<Security, ConfigError>) -> Way {
        Way(Arc::new(Mutex::new(security)))
    }

    fn security(&self) -> Result<Security, ConfigError> {
        self.0.lock().clone()
    }

    /// The options for a connection to `address` that is opened now.
    pub fn secure(&self, address: &str, options: OpenOptions) -> Result<OpenOptions, RequestError> {
        let security = self.security().map_err(|mistake| RequestError::Authentication {
            address: address.into(),
            reason: mistake.to_string().into(),
        })?;
        Ok(OpenOptions { security, ..options })
    }
}

/// How handshakes on all listeners have ended.
#[derive(Debug, Default)]
pub struct HandshakeCounts {
    pub completed: AtomicU64,
    pub failed: AtomicU64,
    /// Not begun, since their addresses had too many.
    pub refused: AtomicU64,
}

/// See the module.
pub struct Secured {
    pub to_brokers: Way,
    pub to_controllers: Way,
    pub handshakes: HandshakeCounts,
    listeners: Mutex<BTreeMap<String, Arc<ListenerTls>>>,
    wanted: Mutex<Arc<NodeConfig>>,
    /// What was read last; locked while it is read anew.
    seen: Mutex<Seen>,
    /// The thread, and what wakes it.
    renewer: Mutex<Option<(SyncSender<()>, JoinHandle<()>)>>,
    me: Weak<Secured>,
}

/// All that stores are made from. A file is told by its place on its disk, its size and when it changed.
#[derive(PartialEq)]
struct Seen(SecuredConfig, Vec<Listener>, Vec<Option<(u64, u64, i64, i64)>>);

impl Seen {
    fn now(config: &NodeConfig) -> Seen {
        let mut files = Vec::new();
        for (name, path) in &config.secured.given {
            if name.ends_with(".location") {
                let file = std::fs::metadata(path.trim()).ok();
                files.push(file.map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec())));
            }
        }
        Seen(config.secured.clone(), config.listeners.clone(), files)
    }
}

fn with_tls(config: &NodeConfig) -> impl Iterator<Item = &Listener> {
    config
        .listeners
        .iter()
        .filter(|listener| listener.protocol.has_tls())
}

fn told(mistakes: &[ConfigError]) -> String {
    mistakes
        .iter()
        .map(ConfigError::told)
        .collect::<Vec<_>>()
        .join("; ")
}

impl Secured {
    /// Reads all stores.
    ///
    /// # Errors
    /// All that is wrong with them. A node that names no other need not be able to reach one.
    pub fn open(config: &Arc<NodeConfig>) -> Result<Arc<Secured>, Vec<ConfigError>> {
        let (seen, mut listeners, mut mistakes) = (Seen::now(config), BTreeMap::new(), Vec::new());
        for listener in with_tls(config) {
            match ListenerTls::read(config, listener) {
                Ok(tls) => drop(listeners.insert(listener.endpoint.name.clone(), Arc::new(tls))),
                Err(more) => mistakes.extend(more),
            }
        }
        let (to_brokers, to_controllers) = (stores::to_brokers(config), stores::to_controllers(config));
        if !config.is_alone() {
            mistakes.extend(to_brokers.as_ref().err().cloned());
            mistakes.extend(to_controllers.as_ref().err().cloned());
        }
        if config.web.served().any(|(_, served)| served.has_tls) {
            mistakes.extend(web::read(config).err().into_iter().flatten());
        }
        mistakes.extend(config.collector_client().and_then(Result::err));
        if !mistakes.is_empty() {
            return Err(mistakes);
        }
        Ok(Arc::new_cyclic(|me| Secured {
            to_brokers: Way::new(to_brokers),
            to_controllers: Way::new(to_controllers),
            handshakes: HandshakeCounts::default(),
            listeners: Mutex::new(listeners),
            wanted: Mutex::new(config.clone()),
            seen: Mutex::new(seen),
            renewer: Mutex::default(),
            me: me.clone(),
        }))
    }

    /// What holds now for a listener.
    pub fn of(&self, listener: &str) -> Option<Arc<ListenerTls>> {
        self.listeners.lock().get(listener).cloned()
    }

    /// The same of all that have TLS.
    pub fn all(&self) -> BTreeMap<String, Arc<ListenerTls>> {
        self.listeners.lock().clone()
    }

    /// What will not do what was meant, now or soon: a sentence each.
    pub(crate) fn doubts(&self) -> Vec<String> {
        let config = self.wanted.lock().clone();
        let mut doubts: Vec<String> = self
            .all()
            .iter()
            .filter_map(|(name, tls)| tls.doubt(name))
            .collect();
        let controllers = config.controller_listeners.first().map_or("", String::as_str);
        for (name, way) in [
            (config.inter_broker_listener.as_str(), &self.to_brokers),
            (controllers, &self.to_controllers),
        ] {
            let fits = way.security().map_err(|mistake| mistake.to_string());
            if let Err(why) = fits.and_then(|security| get_along(self.of(name).as_deref(), &security)) {
                doubts.push(format!(
                    "nodes with this configuration cannot connect to each other on listener {name}: {why}"
                ));
            }
        }
        doubts.extend(self.expired_crls(&config));
        doubts
    }

    /// Whether this node could go by other settings. It reads their files.
    ///
    /// # Errors
    /// Why not, for who wants them.
    pub fn check(&self, wanted: &NodeConfig) -> Result<(), String> {
        with_tls(wanted).try_for_each(|listener| self.next(wanted, listener).map(drop))
    }

    /// What a listener would have by these settings, if that may follow what it has.
    fn next(&self, config: &NodeConfig, listener: &Listener) -> Result<ListenerTls, String> {
        let name = &listener.endpoint.name;
        let new = ListenerTls::read(config, listener).map_err(|mistakes| told(&mistakes))?;
        let Some(old) = self.of(name) else { return Ok(new) };
        new.may_follow(&old, config)
            .map_err(|why| format!("listener {name}: {why}"))?;
        // Other brokers change after this one, so the new has to get along with the old, both ways.
        if *name == config.inter_broker_listener
            && let (Ok(before), Ok(after)) = (self.to_brokers.security(), stores::to_brokers(config))
            && get_along(Some(&*old), &before).is_ok()
        {
            let both = get_along(Some(&new), &before).and(get_along(Some(&*old), &after));
            both.map_err(|why| {
                format!(
                    "listener {name}: the new configuration would break connections between this \
                     broker and others: {why}"
                )
            })?;
        }
        Ok(new)
    }

    /// Goes by what holds now before the first client is served, whatever the node's file had said.
    pub fn settle(&self) {
        self.renew(
            |config, listener| ListenerTls::read(config, listener).map_err(|mistakes| told(&mistakes)),
            Again::Always,
        );
    }

    /// Reads the stores if anything has changed; whether it had.
    fn renew(
        &self,
        read: impl Fn(&NodeConfig, &Listener) -> Result<ListenerTls, String>,
        again: Again,
    ) -> bool {
        let mut seen = self.seen.lock();
        let config = self.wanted.lock().clone();
        // Before they are read: what changes meanwhile is read once more.
        let now = Seen::now(&config);
        if *seen == now && again == Again::Never {
            return false;
        }
        *seen = now;
        let (mut listeners, mut kept) = (BTreeMap::new(), Vec::new());
        for listener in with_tls(&config) {
            let name = &listener.endpoint.name;
            let tls = read(&config, listener).map(Arc::new).inspect_err(|why| {
                tracing::error!(
                    "cannot reload the keystore or truststore of listener {name}; keeping \
                     the previous ones: {why}"
                );
                kept.push(name.clone());
            });
            listeners.extend(tls.ok().or_else(|| self.of(name)).map(|tls| (name.clone(), tls)));
        }
        *self.listeners.lock() = listeners;
        for (name, way, security) in [
            (
                Some(&config.inter_broker_listener),
                &self.to_brokers,
                stores::to_brokers(&config),
            ),
            (
                config.controller_listeners.first(),
                &self.to_controllers,
                stores::to_controllers(&config),
            ),
        ] {
            match security {
                Ok(_) if name.is_some_and(|name| kept.contains(name)) => {}
                Ok(security) => *way.0.lock() = Ok(security),
                Err(why) if way.security().is_ok() => {
                    tracing::error!(
                        "cannot reload the security configuration for connections to other \
                         nodes; keeping the previous one: {why}"
                    )
                }
                Err(_) => {}
            }
        }
        true
    }

    /// Ends the thread.
    pub fn stop(&self) {
        let renewer = self.renewer.lock().take();
        if let Some((wake, thread)) = renewer {
            drop(wake);
            let _ = thread.join();
        }
    }
}

impl Review {
    /// The same with what a start would find in the keystores and truststores.
    pub fn with_stores(mut self) -> Review {
        if let Ok(config) = &self.config {
            match Secured::open(&Arc::new(config.clone())) {
                Ok(secured) => self.doubtful.extend(secured.doubts()),
                Err(mistakes) => self.config = Err(ConfigErrors::of(mistakes)),
            }
        }
        self
    }
}

/// Whether stores are read though nothing has changed since the last time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Again {
    Never,
    /// They may have been refused for differing from those before.
    Always,
}

fn get_along(server: Option<&ListenerTls>, client: &Security) -> Result<(), String> {
    match (server, &client.tls) {
        (Some(server), Some(client)) => server.acceptor.gets_along_with(client),
        _ => Ok(()),
    }
}

impl Reconfigured for Secured {
    fn reconfigure(&self, now: &NodeConfig) {
        *self.wanted.lock() = Arc::new(now.clone());
        let mut protocols = now
            .listeners
            .iter()
            .map(|it| it.protocol)
            .chain([now.secured.controller_protocol]);
        let mut renewer = self.renewer.lock();
        if let Some((wake, _)) = &*renewer {
            let _ = wake.try_send(());
        } else if protocols.any(|protocol| protocol != SecurityProtocol::Plaintext) {
            let ((wake, woken), me) = (mpsc::sync_channel(1), self.me.clone());
            let thread = std::thread::Builder::new().name("certificates".to_owned());
            match thread.spawn(move || keep_up(&me, &woken)) {
                Ok(thread) => *renewer = Some((wake, thread)),
                Err(error) => tracing::error!(
                    "cannot start the certificate reload thread; new certificates require a restart: {error}"
                ),
            }
        }
    }
}

fn keep_up(secured: &Weak<Secured>, woken: &mpsc::Receiver<()>) {
    let mut warned: Option<Instant> = None;
    while let Some(secured) = secured.upgrade() {
        let has_changed = secured.renew(|config, listener| secured.next(config, listener), Again::Never);
        if has_changed {
            tracing::info!("reloaded keystores, truststores and the TLS and SASL configuration");
        }
        if has_changed || warned.is_none_or(|at| at.elapsed() > WARN_EVERY) {
            for doubt in secured.doubts() {
                tracing::warn!("{doubt}");
            }
            warned = Some(Instant::now());
        }
        drop(secured);
        if woken.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Disconnected) {
            return;
        }
    }
}
