//! For tests: a broker on the real disk, whose syncs, writes and reads can be made to hang.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;

use broker_api::dispatch::{Node, now_ms};
use broker_config::NodeConfig;
use broker_config::format::{FormatOptions, InitialControllers, format};
use parking_lot::{Condvar, Mutex};
use storage::{DirEntry, DirLock, Disk, DiskFile, RealDisk};
use tempfile::TempDir;
use testkit::{Client, wait_until};
use wire::FileSource;
use wire::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use crate::Broker;

/// A broker with the log directories `a` and, if asked for, `b`.
pub(crate) struct HangingBroker {
    broker: Option<Broker>,
    stopping: Option<JoinHandle<()>>,
    disk: HangingDisk,
    pub(crate) dir: TempDir,
}

impl HangingBroker {
    /// `log_dirs` are names. With `controller.quorum.bootstrap.servers` it joins that cluster.
    pub(crate) fn start(log_dirs: &[&str], more: &[(&str, &str)]) -> HangingBroker {
        let (dir, disk) = (tempfile::tempdir().unwrap(), HangingDisk::default());
        let path = |name: &&str| dir.path().join(name).display().to_string();
        let log_dirs = log_dirs.iter().map(path).collect::<Vec<_>>().join(",");
        let own = [("log.dirs", &*log_dirs), ("broker.session.timeout.ms", "600000")];
        let mut config = NodeConfig::from_properties(testkit::settings(&[&own, more].concat())).unwrap();
        // Appends stay on the network threads on a loaded machine too.
        config.network.slow_write_ms = 600_000;
        let mut options = FormatOptions::standalone("test");
        if !config.roles.is_controller() {
            options.initial_controllers = InitialControllers::None;
        }
        let shared: Arc<dyn Disk> = Arc::new(disk.clone());
        format(&shared, &config, &options, now_ms()).unwrap();
        let broker = Some(Broker::start_on(shared, config).unwrap());
        HangingBroker {
            broker,
            stopping: None,
            disk,
            dir,
        }
    }

    pub(crate) fn node(&self) -> &Node {
        self.broker.as_ref().unwrap().node()
    }

    pub(crate) fn address_of(&self, name: &str) -> std::net::SocketAddr {
        let listeners = self.broker.as_ref().unwrap().listeners();
        listeners.iter().find(|it| it.name == name).unwrap().address
    }

    pub(crate) fn connect(&self) -> Client {
        Client::connect(self.address_of("PLAINTEXT"))
    }

    /// Creates the topic `t` with one partition, which this broker has to lead.
    pub(crate) fn create_topic(&self, broker_ids: &[i32]) {
        self.create_named("t", broker_ids);
    }

    pub(crate) fn create_named(&self, name: &str, broker_ids: &[i32]) {
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment {
                partition_index: 0,
                broker_ids: broker_ids.to_vec(),
            }],
            configs: Vec::new(),
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 60_000,
            ..CreateTopicsRequest::default()
        };
        assert_eq!(self.connect().call(7, &request).topics[0].error_code, 0);
        wait_until(|| self.node().metadata.image().topics.by_name(name).is_some());
    }

    /// Syncs of files below this relative path hang from now on.
    pub(crate) fn hang(&self, below: &str) {
        *self.disk.0.below.lock() = Some(self.dir.path().join(below));
    }

    /// Blocks the network thread of `client` in an append to `t`. Syncs go on until [`HangingBroker::hang`].
    pub(crate) fn block_network_thread(&self, client: &mut Client) {
        self.disk.0.appends.close();
        // Too large to be deferred to the syncer.
        let batch = broker_replicas::fixture::batch(&[0; 512 * 1024]);
        client.send(9, &produce_request(batch));
        self.disk.0.appends.wait_for_thread();
    }

    /// Blocks the network thread of `client` when it is about to send records of `t`, where it holds no lock.
    pub(crate) fn block_network_thread_in_fetch(&self, client: &mut Client) {
        let batch = broker_replicas::fixture::batch(&[0; 512 * 1024]);
        let response = client.call(9, &produce_request(batch));
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
        self.disk.0.sends.close();
        let request = FetchRequest {
            topics: vec![FetchTopic {
                topic: "t".into(),
                partitions: vec![FetchPartition {
                    partition_max_bytes: 1 << 20,
                    ..FetchPartition::default()
                }],
                ..FetchTopic::default()
            }],
            ..FetchRequest::default()
        };
        client.send(12, &request);
        self.disk.0.sends.wait_for_thread();
    }

    /// The number of the watchdog's probes that have reached their sync.
    pub(crate) fn probes(&self) -> usize {
        self.disk.0.probes.load(Ordering::Relaxed)
    }

    /// Starts a shutdown, which cannot finish while the disk hangs.
    pub(crate) fn begin_stop(&mut self) {
        let broker = self.broker.take().unwrap();
        self.stopping = Some(std::thread::spawn(move || broker.stop()));
    }

    pub(crate) fn release(&self) {
        self.disk.0.appends.open();
        self.disk.0.sends.open();
        self.release_syncs();
    }

    pub(crate) fn release_syncs(&self) {
        *self.disk.0.below.lock() = None;
        self.disk.0.released.notify_all();
    }
}

impl Drop for HangingBroker {
    fn drop(&mut self) {
        self.release();
        if let Some(broker) = self.broker.take() {
            broker.stop();
        }
        if let Some(stopping) = self.stopping.take() {
            stopping.join().unwrap();
        }
    }
}

/// A request with `acks=all` for the topic `t`.
pub(crate) fn produce_request(batch: bytes::Bytes) -> ProduceRequest {
    ProduceRequest {
        acks: -1,
        timeout_ms: 600_000,
        topic_data: vec![TopicProduceData {
            name: "t".into(),
            partition_data: vec![PartitionProduceData {
                records: Some(batch.into()),
                ..PartitionProduceData::default()
            }],
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}

#[derive(Debug, Default)]
struct Hang {
    below: Mutex<Option<PathBuf>>,
    released: Condvar,
    appends: Gate,
    sends: Gate,
    probes: AtomicUsize,
}

/// Blocks network threads while it is closed.
#[derive(Debug, Default)]
struct Gate {
    is_closed: Mutex<bool>,
    opened: Condvar,
    has_blocked: AtomicBool,
}

impl Gate {
    fn close(&self) {
        *self.is_closed.lock() = true;
    }

    fn open(&self) {
        *self.is_closed.lock() = false;
        self.opened.notify_all();
    }

    fn pass(&self) {
        if (std::thread::current().name()).is_some_and(|name| name.starts_with("network-")) {
            let mut is_closed = self.is_closed.lock();
            self.has_blocked.store(*is_closed, Ordering::Relaxed);
            self.opened.wait_while(&mut is_closed, |it| *it);
        }
    }

    fn wait_for_thread(&self) {
        wait_until(|| self.has_blocked.load(Ordering::Relaxed));
    }
}

#[derive(Clone, Debug, Default)]
struct HangingDisk(Arc<Hang>);

#[derive(Debug)]
struct HangingFile {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    hang: Arc<Hang>,
}

impl HangingDisk {
    fn wrap(&self, file: Arc<dyn DiskFile>, path: &Path) -> Arc<dyn DiskFile> {
        let (path, hang) = (path.to_owned(), self.0.clone());
        Arc::new(HangingFile { file, path, hang })
    }
}

impl Disk for HangingDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(self.wrap(RealDisk.open(path)?, path))
    }
    fn open_read(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        RealDisk.open_read(path)
    }
    fn open_or_create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(self.wrap(RealDisk.open_or_create(path)?, path))
    }
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        RealDisk.read(path)
    }
    fn len(&self, path: &Path) -> io::Result<u64> {
        RealDisk.len(path)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        RealDisk.list(dir)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        RealDisk.exists(path)
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        RealDisk.create_dir_all(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        RealDisk.rename(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove_file(path)
    }
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove_dir_all(path)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        RealDisk.sync_dir(dir)
    }
    fn lock_dir(&self, dir: &Path) -> io::Result<Option<Box<dyn DirLock>>> {
        RealDisk.lock_dir(dir)
    }
}

impl FileSource for HangingFile {
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.hang.sends.pass();
        self.file.descriptor()
    }
    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.file.read_exact_at(buffer, position)
    }
}

impl DiskFile for HangingFile {
    fn sync_data(&self) -> io::Result<()> {
        if std::thread::current().name() == Some("disk-probe") {
            self.hang.probes.fetch_add(1, Ordering::Relaxed);
        }
        let hangs = |below: &mut Option<PathBuf>| below.as_ref().is_some_and(|it| self.path.starts_with(it));
        self.hang.released.wait_while(&mut self.hang.below.lock(), hangs);
        self.file.sync_data()
    }
    fn write_all_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.hang.appends.pass();
        self.file.write_all_at(slices, position)
    }
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.file.read_at(buffer, position)
    }
    fn set_len(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
    fn write_back(&self, range: Range<u64>) -> io::Result<()> {
        self.file.write_back(range)
    }
    fn reload(&self, position: u64) -> io::Result<()> {
        self.file.reload(position)
    }
    fn as_source(self: Arc<Self>) -> Arc<dyn FileSource> {
        self
    }
}
