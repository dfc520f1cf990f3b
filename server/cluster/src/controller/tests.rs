//! The thread of a node's part in the quorum on a disk that counts and fails, without the rest of the node.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use broker_config::NodeConfig;
use broker_config::format::{FormatOptions, format};
use broker_config::storage_dirs::{OpenedDirs, open_log_dirs};
use broker_network::peers::Peers;
use broker_runtime::clock::{now_ms, steady_ms};
use broker_runtime::halt::Halt;
use controller::{
    BrokerHeartbeat, BrokerRegistration, BrokerWish, CreateTopic, Decision, KeptLogs, Mode, create_topics,
    heartbeat, register_broker,
};
use metadata::image::supported_features;
use model::{Offset, Uuid};
use storage::{Disk, SimDisk, SimFaults};

use super::host::{Controller, Reply};
use super::open::{ControllerThread, OpenController};
use crate::metadata::{ControllerError, Listeners};

const PATIENCE: Duration = Duration::from_secs(20);

/// A controller whose listeners report what they are told.
struct Fixture {
    sim: SimDisk,
    disk: Arc<dyn Disk>,
    config: Arc<NodeConfig>,
    halt: Arc<Halt>,
    peers: Arc<Peers>,
}

/// What a listener was told: who it is, and how many topics changed.
type Told = (&'static str, usize);

fn waits<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    runtime.block_on(async { tokio::time::timeout(PATIENCE, future).await.unwrap() })
}

impl Fixture {
    fn new(more: &[(&str, &str)]) -> Fixture {
        let sim = SimDisk::new(5);
        let disk: Arc<dyn Disk> = Arc::new(sim.clone());
        let config = testkit::settings_in(Path::new("/data"), more);
        let config = Arc::new(NodeConfig::from_properties(config).unwrap());
        format(&disk, &config, &FormatOptions::standalone("cluster"), now_ms()).unwrap();
        Fixture {
            sim,
            disk,
            config,
            halt: Arc::default(),
            peers: Peers::start("test".to_owned()).unwrap(),
        }
    }

    fn dirs(&self) -> OpenedDirs {
        open_log_dirs(&self.disk, &self.config).unwrap()
    }

    /// The node alone in its quorum, which it leads.
    fn open(&self) -> ControllerThread {
        let thread = OpenController {
            disk: self.disk.clone(),
            config: self.config.clone(),
            endpoints: &self.config.advertised_controllers,
            advertised: &self.config.advertised,
            dirs: &self.dirs(),
            peers: self.peers.clone(),
            metrics: Arc::default(),
            halt: self.halt.clone(),
        }
        .start()
        .unwrap();
        let mut standing = thread.controller.standing().clone();
        waits(async { standing.wait_for(|standing| standing.is_active).await.map(drop) }).unwrap();
        thread
    }

    /// The same with a broker that topics can be placed on.
    fn start_with(&self, listeners: Listeners) -> ControllerThread {
        let thread = self.open();
        thread.loader.install(listeners).blocking_recv().unwrap();
        let broker = BrokerRegistration {
            id: self.config.node_id,
            incarnation_id: Uuid([7; 16]),
            endpoints: Vec::new(),
            features: supported_features(),
            rack: None,
            log_dirs: vec![Uuid([8; 16])],
            kept: KeptLogs::default(),
            amends: None,
        };
        let epoch = thread.controller.ask_for_node(move |context, sessions, now_ms| {
            register_broker(context, sessions, now_ms, &broker)
        });
        let beat = BrokerHeartbeat {
            id: self.config.node_id,
            epoch: epoch.blocking_recv().unwrap().unwrap().unwrap(),
            applied: Offset(i64::MAX),
            wish: BrokerWish::Serve,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        let told = thread
            .controller
            .ask_for_node(move |context, sessions, now_ms| heartbeat(context, sessions, now_ms, &beat));
        assert!(!told.blocking_recv().unwrap().unwrap().unwrap().is_fenced);
        thread
    }

    fn start(&self) -> (ControllerThread, Receiver<Told>) {
        let (sender, told) = channel();
        let listener = |name: &'static str, sender: Sender<Told>| -> crate::metadata::Listener {
            Box::new(move |_, delta| sender.send((name, delta.topics.len())).unwrap_or_default())
        };
        let listeners = Listeners {
            begin: Box::new(|_| ()),
            replicas: listener("replicas", sender.clone()),
            coordinators: listener("coordinators", sender),
            unhosted: Box::new(Vec::new),
        };
        (self.start_with(listeners), told)
    }
}

fn topic(name: &str) -> CreateTopic {
    CreateTopic {
        name: Arc::from(name),
        num_partitions: 1,
        replication_factor: 1,
        ..CreateTopic::default()
    }
}

/// Makes a topic; the reply comes when everybody has acted on it.
fn make(controller: &Controller, name: &str) -> Receiver<Reply<bool>> {
    let (sender, receiver) = channel();
    let topic = topic(name);
    controller.submit(
        None,
        move |context, entropy| create_topics(context, &[topic], Mode::Commit, entropy),
        move |reply| {
            sender
                .send(reply.map(|topics| topics[0].1.is_ok()))
                .unwrap_or_default()
        },
    );
    receiver
}

fn made(receiver: &Receiver<Reply<bool>>) -> Reply<bool> {
    receiver.recv_timeout(PATIENCE).unwrap()
}

#[test]
fn a_reply_waits_until_replicas_and_coordinators_have_acted() {
    let fixture = Fixture::new(&[]);
    let (controller, told) = fixture.start();
    assert_eq!(made(&make(&controller.controller, "t")), Ok(true));
    let heard: Vec<Told> = told.try_iter().collect();
    // Unfencing is heard of too, before.
    assert_eq!(heard[heard.len() - 2..], [("replicas", 1), ("coordinators", 1)]);
    assert!(controller.metadata.image().topics.by_name("t").is_some());
    controller.stop();
}

#[test]
fn commands_that_wait_together_share_a_sync_and_see_each_other() {
    let fixture = Fixture::new(&[]);
    let (controller, _told) = fixture.start();
    // Holds the thread up until all commands wait.
    let (go, gate) = channel::<()>();
    controller.controller.submit(
        None,
        move |_, _| {
            gate.recv_timeout(PATIENCE).unwrap();
            Decision::without_records(())
        },
        |_| (),
    );
    let replies: Vec<_> = (0..100)
        .map(|number| make(&controller.controller, &format!("t{}", number / 2)))
        .collect();
    let before = fixture.sim.sync_count();
    go.send(()).unwrap();
    let succeeded = replies.iter().filter(|reply| made(reply) == Ok(true)).count();
    assert_eq!(
        succeeded, 50,
        "of two commands for one topic the second sees what the first decided"
    );
    let syncs = fixture.sim.sync_count() - before;
    assert!(syncs <= 4, "{syncs} syncs for 100 commands");
    controller.stop();
}

#[test]
fn a_disk_that_fails_halts_the_node_and_leaves_no_command_without_an_answer() {
    let fixture = Fixture::new(&[]);
    let (controller, _told) = fixture.start();
    assert_eq!(made(&make(&controller.controller, "kept")), Ok(true));
    fixture.sim.set_faults(SimFaults {
        sync_errors: 1_000_000,
        ..SimFaults::default()
    });
    let replies: Vec<_> = (0..10)
        .map(|number| make(&controller.controller, &format!("t{number}")))
        .collect();
    assert!(
        replies
            .iter()
            .all(|reply| made(reply) == Err(ControllerError::Stopped))
    );
    let image = controller.metadata.image();
    assert_eq!(image.topics.len(), 1, "what is not committed is not shown");
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let reason = runtime.block_on(fixture.halt.called()).to_owned();
    assert!(reason.contains("I/O error on the metadata log"), "{reason}");
    assert_eq!(
        made(&make(&controller.controller, "late")),
        Err(ControllerError::Stopped)
    );
    controller.stop();
}

#[test]
fn a_full_disk_refuses_commands_and_halts_nothing() {
    let fixture = Fixture::new(&[("metadata.log.max.record.bytes.between.snapshots", "500")]);
    let (controller, _told) = fixture.start();
    assert_eq!(made(&make(&controller.controller, "kept")), Ok(true));
    fixture.sim.set_faults(SimFaults {
        capacity: fixture.sim.used(),
        ..SimFaults::default()
    });
    let tried: Vec<_> = (0..100)
        .map(|number| made(&make(&controller.controller, &format!("t{number}"))))
        .collect();
    assert!(tried.contains(&Err(ControllerError::Full)), "{tried:?}");
    let image = controller.metadata.image();
    let succeeded = tried.iter().filter(|reply| **reply == Ok(true)).count();
    assert_eq!(
        image.topics.len(),
        1 + succeeded,
        "what found no room is not shown"
    );
    fixture.sim.set_faults(SimFaults::default());
    assert_eq!(made(&make(&controller.controller, "again")), Ok(true));
    controller.stop();
}

#[test]
fn a_command_whose_time_is_over_is_not_carried_out() {
    let fixture = Fixture::new(&[]);
    let (controller, _told) = fixture.start();
    let (sender, receiver) = channel();
    controller.controller.submit(
        Some(steady_ms() - 1),
        |context, entropy| create_topics(context, &[topic("late")], Mode::Commit, entropy),
        move |reply| sender.send(reply.map(|_| ())).unwrap_or_default(),
    );
    assert_eq!(
        receiver.recv_timeout(PATIENCE).unwrap(),
        Err(ControllerError::TimedOut)
    );
    let metadata = controller.metadata.clone();
    controller.stop();
    assert!(metadata.image().topics.is_empty());
}

#[test]
fn a_full_queue_refuses_instead_of_waiting() {
    let fixture = Fixture::new(&[]);
    let (controller, _told) = fixture.start();
    let (go, gate) = channel::<()>();
    controller.controller.submit(
        None,
        move |_, _| {
            gate.recv_timeout(PATIENCE).unwrap();
            Decision::without_records(())
        },
        |_| (),
    );
    let (sender, receiver) = channel();
    for _ in 0..3000 {
        let sender = sender.clone();
        controller.controller.submit(
            None,
            |_, _| Decision::without_records(()),
            move |reply| sender.send(reply).unwrap_or_default(),
        );
    }
    assert_eq!(receiver.try_recv().unwrap(), Err(ControllerError::TimedOut));
    go.send(()).unwrap();
    drop(sender);
    let answered = 1 + std::iter::from_fn(|| receiver.recv_timeout(PATIENCE).ok()).count();
    assert_eq!(answered, 3000);
    controller.stop();
}

#[test]
fn snapshots_are_written_beside_the_decisions() {
    let fixture = Fixture::new(&[("metadata.log.max.record.bytes.between.snapshots", "2000")]);
    let (controller, _told) = fixture.start();
    for number in 0..40 {
        assert_eq!(
            made(&make(&controller.controller, &format!("t{number}"))),
            Ok(true)
        );
    }
    controller.stop();
    let names = fixture
        .disk
        .list(Path::new("/data/__cluster_metadata-0"))
        .unwrap();
    let snapshots = names
        .iter()
        .filter(|entry| entry.name.ends_with(".checkpoint"))
        .count();
    assert!(snapshots > 1, "{names:?}");
    let again = fixture.open();
    waits(again.metadata.wait_for(|image| image.topics.len() == 40));
    again.stop();
}

// A thread that ends takes its queue along, with what came after its last look.
#[test]
fn a_command_that_is_dropped_on_its_way_is_answered() {
    let (sender, told) = channel();
    let undecided = super::host::command(
        |_, _| Decision {
            records: Vec::new(),
            reply: (),
        },
        move |reply: Reply<()>| sender.send(reply).unwrap(),
    );
    drop(undecided);
    assert_eq!(told.try_recv(), Ok(Err(ControllerError::Stopped)));
    assert!(told.recv().is_err(), "it is told once");
}

#[test]
fn a_panic_in_a_listener_halts_the_node() {
    let fixture = Fixture::new(&[]);
    let controller = fixture.start_with(Listeners {
        begin: Box::new(|_| ()),
        replicas: Box::new(|_, delta| assert!(delta.topics.is_empty(), "a listener that breaks")),
        coordinators: Box::new(|_, _| ()),
        unhosted: Box::new(Vec::new),
    });
    assert_eq!(
        made(&make(&controller.controller, "t")),
        Err(ControllerError::Stopped)
    );
    assert!(waits(fixture.halt.called()).contains("panicked"));
    controller.stop();
}
