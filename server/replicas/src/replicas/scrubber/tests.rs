//! What a disk error during a repair does to the log directory.

use broker_cluster::metadata::MetadataCache;
use broker_network::peers::Peers;
use replication::Acks;
use storage::{Disk as _, SimDisk, SimFaults};

use super::*;
use crate::replicas::fixture::{Fixture, append};

/// Whether the directory is offline after an index was rebuilt on a disk with these faults.
fn fails_directory(faults: SimFaults) -> bool {
    let disk = SimDisk::new(1);
    let mut fixture = Fixture::on(Arc::new(disk.clone()), &[]);
    fixture.replicas().upkeep.stop.call();
    fixture.topic("orders", 1, &[]);
    let orders = fixture.replicas().partition("orders", 0).unwrap();
    orders.never_sync();
    append(&orders, Acks::Leader).unwrap();
    orders.seal_suspect(Offset(0));
    orders.dir().sync_files(std::slice::from_ref(&orders));
    let index = orders.look(|it| it.log().dir().join("00000000000000000000.index"));
    disk.write(&index, &[0xff; 8]).unwrap();

    let peers = Peers::start("scrubber".to_owned()).unwrap();
    let mut scrubber = Scrubber {
        dir: orders.dir().clone(),
        copies: Copies {
            config: fixture.config.clone(),
            metadata: Arc::new(MetadataCache::new(Arc::new(fixture.image.clone()))),
            peers: peers.clone(),
        },
        metrics: Arc::default(),
        passes: Passes::new(),
        cases: BTreeMap::new(),
        failures: LogLimit::new(),
    };
    let key = (orders.topic_partition().clone(), Offset(0));
    scrubber.cases.insert(key.clone(), Case::new());
    disk.set_faults(faults);
    scrubber.attend(key.clone());
    assert!(scrubber.cases[&key].is_confirmed());
    peers.stop();
    orders.dir().is_failed()
}

// A second sync could succeed, although the first has dropped what it should have written.
#[test]
fn a_failed_sync_in_a_repair_fails_the_directory_and_a_full_disk_does_not() {
    assert!(fails_directory(SimFaults {
        sync_errors: 1_000_000,
        ..SimFaults::default()
    }));
    assert!(!fails_directory(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    }));
}
