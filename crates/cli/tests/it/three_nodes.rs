//! A cluster of three processes, which a test can kill and start again.

use std::cell::RefCell;
use std::fs::{self, File};
use std::process::Command;

use tempfile::TempDir;

use crate::gracchus::{BINARY, Done, run, run_connected};
use crate::growing::{Node, until};

pub(crate) const IDS: [usize; 3] = [1, 2, 3];

/// Three combined nodes.
pub(crate) struct Cluster {
    dir: TempDir,
    pub(crate) addresses: [String; 3],
    pub(crate) nodes: RefCell<[Option<Node>; 3]>,
}

impl Cluster {
    pub(crate) fn start(settings: &str) -> Cluster {
        Cluster::start_as("ZmFpbG92ZXItdGVzdC0wMQ", settings)
    }

    pub(crate) fn start_as(cluster_id: &str, settings: &str) -> Cluster {
        let [addresses, controllers] = [(); 2].map(|()| IDS.map(|_| testkit::free_address().to_string()));
        let voters = IDS.map(|id| format!("{id}@{}", controllers[id - 1])).join(",");
        let cluster = Cluster {
            dir: tempfile::tempdir().unwrap(),
            addresses,
            nodes: RefCell::default(),
        };
        for id in IDS {
            let (file, data) = (cluster.path(id, "properties"), cluster.path(id, "data"));
            let (address, controller) = (&cluster.addresses[id - 1], &controllers[id - 1]);
            let properties = format!(
                "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={voters}\n\
                 controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\n\
                 log.dirs={data}\nbroker.heartbeat.interval.ms=100\n{settings}\n"
            );
            fs::write(&file, properties).unwrap();
            run(
                &["storage", "format", "--cluster-id", cluster_id, "--config", &file],
                "",
            )
            .ok();
            cluster.launch(id);
        }
        until(|| {
            IDS.iter()
                .all(|id| cluster.log(*id).contains("Kafka Server started"))
        });
        cluster
    }

    pub(crate) fn path(&self, id: usize, ending: &str) -> String {
        format!("{}/{id}.{ending}", self.dir.path().display())
    }

    pub(crate) fn launch(&self, id: usize) {
        let log = File::create(self.path(id, "log")).unwrap();
        let mut command = Command::new(BINARY);
        command.args(["server", &self.path(id, "properties")]);
        let child = command.stderr(log.try_clone().unwrap()).stdout(log).spawn();
        self.nodes.borrow_mut()[id - 1] = Some(Node(child.unwrap()));
    }

    pub(crate) fn log(&self, id: usize) -> String {
        fs::read_to_string(self.path(id, "log")).unwrap()
    }

    pub(crate) fn has_logged(&self, text: &str) -> bool {
        IDS.iter().any(|id| self.log(*id).contains(text))
    }

    pub(crate) fn run_at(&self, id: usize, line: &str) -> Done {
        let line = format!("{line} --bootstrap-server {}", self.addresses[id - 1]);
        run_connected(&line.split(' ').collect::<Vec<_>>(), "one\n")
    }
}
