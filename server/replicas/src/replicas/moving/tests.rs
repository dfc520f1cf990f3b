//! Moves between two directories, with the test as the controller.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use metadata::MetadataRecord;
use model::ErrorCode;
use replication::Acks;
use tempfile::TempDir;
use wire::internal::metadata_log::PartitionChangeRecord;

use super::super::fixture::Fixture;
use super::*;
use crate::replicas::fixture::{append, commit};

const FIRST: Uuid = Uuid([1; 16]);
const SECOND: Uuid = Uuid([2; 16]);

/// A node with `orders-0` in the first of three directories.
struct Scene {
    fixture: Fixture,
    topic_id: Uuid,
    dirs: [PathBuf; 3],
    _root: TempDir,
}

fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(120), "{what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// The folders of `orders` in a directory, but for those that are being removed.
fn folders(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let names = names.filter(|name| name.starts_with("orders") && !name.ends_with("-delete"));
    names.collect()
}

impl Scene {
    fn new(settings: &[(&str, &str)]) -> Scene {
        let root = tempfile::tempdir().unwrap();
        let dirs = ["a", "b", "c"].map(|name| root.path().join(name));
        let paths = dirs.each_ref().map(|dir| dir.display().to_string()).join(",");
        let mut fixture = Fixture::with(&[("log.dirs", &paths)]);
        let topic_id = fixture.topic("orders", 1, settings);
        let scene = Scene {
            fixture,
            topic_id,
            dirs,
            _root: root,
        };
        for _ in 0..10 {
            commit(&scene.orders(), &[7; 300]);
        }
        scene
    }

    fn orders(&self) -> Arc<HostedPartition> {
        self.fixture.replicas().partition("orders", 0).unwrap()
    }

    fn ask(&self, topic: &str, dir: &Path) -> Result<(), MoveRefused> {
        let asked = [(TopicPartition::new(topic, 0), dir)];
        self.fixture.replicas().move_replicas(&asked).remove(0)
    }

    fn futures(&self) -> Vec<FutureContent> {
        self.fixture.replicas().futures(|_, _| true)
    }

    fn wait_until_told(&self, dir: Uuid) {
        let told = [((self.topic_id, 0), dir)];
        eventually("the controller is told", || {
            self.fixture.replicas().misplaced() == told
        });
    }

    fn assign(&mut self, dir: Uuid) {
        self.wait_until_told(dir);
        self.fixture
            .apply([MetadataRecord::PartitionChange(PartitionChangeRecord {
                topic_id: self.topic_id,
                partition_id: 0,
                directories: Some(vec![dir]),
                ..PartitionChangeRecord::default()
            })]);
    }

    fn wait_until_over(&self) {
        let moves = &self.fixture.replicas().moves;
        eventually("nothing is left to do", || moves.state.lock().all.is_empty());
    }

    fn set_rate(&self, bytes_per_second: u64) {
        self.fixture.replicas().moves.reconfigure(LogDirMovesConfig {
            bytes_per_second,
            threads: None,
        });
    }
}

#[test]
fn a_leader_moves_there_and_back_under_appends_and_only_after_the_controller_knows() {
    let mut scene = Scene::new(&[("internal.segment.bytes", "20000"), ("durability", "pagecache")]);
    let (orders, is_done) = (scene.orders(), Arc::new(AtomicBool::new(false)));
    let writer = std::thread::spawn({
        let (orders, is_done) = (orders.clone(), is_done.clone());
        move || {
            let mut count = 10;
            while !is_done.load(Ordering::Acquire) {
                commit(&orders, b"x");
                count += 1;
                orders.read_log(Offset::ZERO, 100).unwrap();
                std::thread::sleep(Duration::from_millis(2));
            }
            count
        }
    });
    for (from, to, id) in [(0, 1, SECOND), (1, 0, FIRST), (0, 1, SECOND)] {
        assert_eq!(scene.ask("orders", &scene.dirs[to]), Ok(()));
        scene.wait_until_told(id);
        assert_eq!(folders(&scene.dirs[from]), ["orders-0"]);
        assert!(folders(&scene.dirs[to])[0].ends_with("-future"));
        assert!(scene.futures()[0].bytes > 3000);
        scene.assign(id);
        scene.wait_until_over();
        assert_eq!(orders.dir().id(), id);
        assert!(folders(&scene.dirs[from]).is_empty() && scene.fixture.replicas().misplaced().is_empty());
    }
    is_done.store(true, Ordering::Release);
    let count = writer.join().unwrap();
    drop(orders);
    scene.fixture.kill();
    scene.fixture.open().unwrap();
    assert_eq!(scene.orders().bounds(), Some((Offset::ZERO, Offset(count))));
    assert!(scene.orders().counted_early() && scene.orders().dir().id() == SECOND);
    let repairs = scene.fixture.replicas().repairs();
    assert!(
        repairs
            .iter()
            .all(|it| it.left.is_empty() && it.lacking.is_empty())
    );
}

#[test]
fn a_replica_of_which_only_an_incomplete_future_log_is_left_lacks_records() {
    let mut scene = Scene::new(&[]);
    let key = (scene.topic_id, 0);
    assert!(!scene.fixture.replicas().is_moved_log(key));
    assert_eq!(scene.ask("orders", &scene.dirs[1]), Ok(()));
    scene.wait_until_told(SECOND);
    assert!(scene.fixture.replicas().is_moved_log(key));
    scene.fixture.kill();
    std::fs::remove_dir_all(scene.dirs[0].join("orders-0")).unwrap();
    scene.fixture.open().unwrap();
    assert!(
        folders(&scene.dirs[1])
            .iter()
            .any(|name| name.ends_with("-stray"))
    );
    assert_eq!(scene.fixture.replicas().repairs()[1].lacking, [key]);
    assert!(!scene.fixture.replicas().is_moved_log(key));
}

#[test]
fn a_slow_move_shows_its_lag_is_cancelled_goes_on_after_a_kill_and_ends_with_its_topic() {
    let mut scene = Scene::new(&[]);
    scene.set_rate(1);
    scene.ask("orders", &scene.dirs[2]).unwrap();
    scene.ask("orders", &scene.dirs[1]).unwrap();
    let futures = scene.futures();
    assert!(futures.len() == 1 && futures[0].dir == scene.dirs[1] && futures[0].lag > 5);
    scene.ask("orders", &scene.dirs[0]).unwrap();
    assert!(scene.futures().is_empty());
    scene.wait_until_over();
    assert!(folders(&scene.dirs[1]).is_empty() && folders(&scene.dirs[2]).is_empty());

    scene.ask("orders", &scene.dirs[1]).unwrap();
    scene.fixture.kill();
    scene.fixture.open().unwrap();
    scene.assign(SECOND);
    scene.wait_until_over();
    assert_eq!(folders(&scene.dirs[1]), ["orders-0"]);
    assert_eq!(commit(&scene.orders(), b"x").appended.first_offset, Offset(10));

    scene.ask("orders", &scene.dirs[2]).unwrap();
    scene.wait_until_told(Uuid([3; 16]));
    scene.fixture.delete_topic(scene.topic_id);
    scene.wait_until_over();
    assert!(scene.dirs.iter().all(|dir| folders(dir).is_empty()));
    assert!(scene.fixture.replicas().misplaced().is_empty());
}

#[test]
fn a_directory_that_fails_during_a_move_takes_the_replica_only_if_it_lies_there() {
    let mut scene = Scene::new(&[]);
    scene.ask("orders", &scene.dirs[2]).unwrap();
    scene.wait_until_told(Uuid([3; 16]));
    scene.fixture.replicas().fail_dir(&scene.dirs[2]);
    scene.wait_until_over();
    assert!(scene.fixture.replicas().misplaced().is_empty());
    assert_eq!(scene.ask("orders", &scene.dirs[2]), Err(MoveRefused::DirOffline));
    scene.ask("orders", &scene.dirs[1]).unwrap();
    scene.assign(SECOND);
    scene.wait_until_over();

    // A cleaner keeps it from changing over, while the controller has it in the first already.
    *scene.orders().cleaner.lock() = super::super::cleaner::CleanerMark::Taken;
    scene.ask("orders", &scene.dirs[0]).unwrap();
    scene.assign(FIRST);
    scene.fixture.replicas().fail_dir(&scene.dirs[1]);
    scene.wait_until_told(SECOND);
    let refused = append(&scene.orders(), Acks::Leader).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::KafkaStorageError);
    assert_eq!(scene.ask("orders", &scene.dirs[0]), Err(MoveRefused::Offline));
}

#[test]
fn a_partition_that_is_not_here_yet_is_made_where_it_was_asked_for() {
    let mut scene = Scene::new(&[]);
    assert_eq!(scene.ask("later", &scene.dirs[1]), Err(MoveRefused::NotHere));
    let topic_id = scene.fixture.topic("later", 1, &[]);
    assert!(scene.dirs[1].join("later-0").exists());
    assert_eq!(scene.fixture.replicas().misplaced(), [((topic_id, 0), SECOND)]);
    assert_eq!(scene.ask("later", &scene.dirs[1]), Ok(()));
    assert!(scene.futures().is_empty());
    assert_eq!(
        scene.ask("later", Path::new("/no/such/dir")),
        Err(MoveRefused::NoSuchDir)
    );
    assert_eq!(
        scene.ask(&"x".repeat(240), &scene.dirs[1]),
        Err(MoveRefused::LongName)
    );
    scene.fixture.replicas().cordoned.store(Arc::new(vec![SECOND]));
    assert_eq!(scene.ask("orders", &scene.dirs[1]), Err(MoveRefused::Cordoned));
}

#[test]
fn a_new_partition_whose_preferred_directory_fails_is_created_in_another() {
    let mut scene = Scene::new(&[]);
    assert_eq!(scene.ask("later", &scene.dirs[1]), Err(MoveRefused::NotHere));
    std::fs::write(scene.dirs[1].join("later-0"), "no directory").unwrap();
    scene.fixture.topic("later", 1, &[]);
    assert_eq!(scene.fixture.replicas().failed_dirs(), [SECOND]);
    scene.fixture.try_again();
    assert!(scene.fixture.replicas().partition("later", 0).is_some());
}

#[test]
fn a_move_out_of_a_cordoned_directory_can_be_cancelled() {
    let scene = Scene::new(&[]);
    scene.fixture.replicas().cordoned.store(Arc::new(vec![FIRST]));
    scene.ask("orders", &scene.dirs[1]).unwrap();
    assert_eq!(scene.ask("orders", &scene.dirs[0]), Ok(()));
    scene.wait_until_over();
    assert!(folders(&scene.dirs[1]).is_empty());
    assert_eq!(scene.orders().dir().id(), FIRST);
}

#[test]
fn an_older_folder_is_kept_aside_and_one_whose_copy_is_not_the_log_yet_is_served() {
    let mut scene = Scene::new(&[]);
    *scene.orders().cleaner.lock() = super::super::cleaner::CleanerMark::Taken;
    scene.ask("orders", &scene.dirs[1]).unwrap();
    scene.assign(SECOND);
    scene.fixture.kill();
    scene.fixture.open().unwrap();
    scene.wait_until_over();
    assert_eq!(scene.orders().bounds(), Some((Offset::ZERO, Offset(10))));
    scene.fixture.close();

    let (live, older) = (scene.dirs[1].join("orders-0"), scene.dirs[2].join("orders-0"));
    std::fs::create_dir(&older).unwrap();
    for entry in std::fs::read_dir(live).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), older.join(entry.file_name())).unwrap();
    }
    scene.fixture.open().unwrap();
    assert_eq!(scene.orders().dir().id(), SECOND);
    assert!(folders(&scene.dirs[2])[0].ends_with("-stray"));
}

#[test]
fn a_future_folder_that_comes_back_is_taken_up_unless_something_else_was_asked_for() {
    let mut scene = Scene::new(&[]);
    let come_back = |scene: &Scene, id: Uuid| {
        let replicas = scene.fixture.replicas();
        let dir = replicas.working_dir(|dir| dir.id() == id).unwrap();
        let name = TopicPartition::new("orders", 0);
        dir.log_dir().make_future(&name, scene.topic_id, id).unwrap();
        replicas.take_up_moves();
    };
    come_back(&scene, SECOND);
    scene.assign(SECOND);
    scene.wait_until_over();
    for id in [FIRST, SECOND] {
        come_back(&scene, id);
        scene.wait_until_over();
    }
    assert!(folders(&scene.dirs[0]).is_empty());
    assert_eq!(folders(&scene.dirs[1]), ["orders-0"]);
}
