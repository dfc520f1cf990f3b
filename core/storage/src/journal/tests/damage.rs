//! What is damage to a whole file, and what a crash may leave.

use super::*;
use crate::shutdown::LIVES;
use crate::{LogDir, MetaProperties};
use disk::SimFaults;

type Happening = fn(&World, usize);

fn replace(world: &World, index: usize, content: &[u8]) {
    world.disk.replace(&file(index), content).unwrap();
}

fn content(world: &World, index: usize) -> Vec<u8> {
    world.disk.read(&file(index)).unwrap()
}

fn overwrite(world: &World, index: usize, range: std::ops::Range<usize>, byte: u8) {
    let mut content = content(world, index);
    content[range].fill(byte);
    replace(world, index, &content);
}

/// What may become of one of the two files, and what is said of it.
const HAPPENINGS: [(&str, Happening); 8] = [
    ("has a corrupt header", |world, index| {
        overwrite(world, index, 0..PAGE as usize, 0)
    }),
    ("has a corrupt header", |world, index| {
        overwrite(world, index, 0..4 * PAGE as usize, 0)
    }),
    ("has a corrupt header", |world, index| {
        overwrite(world, index, 0..4 * PAGE as usize, 0xa5)
    }),
    ("is missing", |world, index| {
        world.disk.remove_file(&file(index)).unwrap()
    }),
    ("has 0 bytes, expected 16384", |world, index| {
        replace(world, index, b"")
    }),
    ("has 12288 bytes, expected 16384", |world, index| {
        let short = content(world, index)[..3 * PAGE as usize].to_vec();
        replace(world, index, &short);
    }),
    ("is a duplicate of", |world, index| {
        replace(world, index, &content(world, 1 - index))
    }),
    ("belongs to another journal", |world, index| {
        let disk = SimDisk::new(5);
        disk.create_dir_all(dir()).unwrap();
        Journal::create(&disk, dir(), BYTES, ENTROPY / 2).unwrap();
        replace(world, index, &disk.read(&file(index)).unwrap());
    }),
];

/// So many rounds, of a record each; a file holds three.
fn with_rounds(rounds: i64) -> World {
    let mut world = World::new();
    for round in 0..rounds {
        if round > 5 && round % 3 == 0 {
            world.checkpoint();
        }
        world.write(&[&round.to_string()]);
    }
    world
}

#[test]
fn a_file_that_is_not_what_it_was_is_told_whichever_it_is_and_whatever_it_held() {
    for rounds in [1, 3, 5, 8] {
        for (index, (what, happen)) in (0..2).flat_map(|index| HAPPENINGS.map(|happening| (index, happening)))
        {
            let world = with_rounds(rounds);
            happen(&world, index);
            let damage = world.content().damage().join("; ");
            assert!(damage.contains(what), "{rounds} {index} {what}: {damage}");
        }
    }
}

#[test]
fn both_files_blank_overwritten_or_gone_are_told() {
    for rounds in [1, 5, 8] {
        for (what, happen) in HAPPENINGS.iter().take(5) {
            let world = with_rounds(rounds);
            happen(&world, 0);
            happen(&world, 1);
            let damage = world.content().damage().join("; ");
            for name in NAMES {
                assert!(damage.contains(&format!("{name} {what}")), "{rounds}: {damage}");
            }
        }
    }
}

#[test]
fn a_first_page_that_is_lost_costs_no_record() {
    for rounds in [1, 3, 5, 8] {
        let expected = with_rounds(rounds).bases();
        for index in 0..2 {
            let world = with_rounds(rounds);
            overwrite(&world, index, 0..PAGE as usize, 0);
            assert_eq!(world.bases(), expected, "{rounds} {index}");
        }
        let world = with_rounds(rounds);
        (0..2).for_each(|index| overwrite(&world, index, 0..PAGE as usize, 0));
        assert_eq!(world.bases(), expected, "{rounds}");
        assert_eq!(world.content().damage().len(), 2);
    }
}

#[test]
fn an_older_copy_of_a_file_is_told() {
    for (index, name) in NAMES.iter().enumerate() {
        let mut world = with_rounds(6);
        let older = content(&world, index);
        for round in 6..12 {
            if round % 3 == 0 {
                world.checkpoint();
            }
            world.write(&[&round.to_string()]);
        }
        assert_eq!(world.content().damage(), [""; 0]);
        replace(&world, index, &older);
        let expected = format!("{name} is an outdated version of the file");
        assert_eq!(world.content().damage().first(), Some(&expected));
    }
}

#[test]
fn files_that_changed_places_are_read_as_before() {
    for rounds in [1, 5, 8] {
        let world = with_rounds(rounds);
        let (expected, contents) = (world.bases(), [0, 1].map(|index| content(&world, index)));
        (0..2).for_each(|index| replace(&world, index, &contents[1 - index]));
        assert_eq!(world.bases(), expected);
        assert_eq!(world.content().damage(), [""; 0]);
    }
}

#[test]
fn swapped_headers_are_reported() {
    for rounds in [2, 3, 5, 8] {
        let world = with_rounds(rounds);
        let [mut a, mut b] = [0, 1].map(|index| content(&world, index));
        a[..PAGE as usize].swap_with_slice(&mut b[..PAGE as usize]);
        replace(&world, 0, &a);
        replace(&world, 1, &b);
        let content = world.content();
        assert!(content.is_in_part() && !content.damage().is_empty(), "{rounds}");
    }
}

#[test]
fn a_round_that_was_written_over_the_one_before_is_reported() {
    let world = with_rounds(2);
    let (mut bytes, page) = (content(&world, 0), PAGE as usize);
    bytes.copy_within(2 * page..3 * page, page);
    bytes[2 * page..3 * page].fill(0);
    replace(&world, 0, &bytes);
    assert_eq!(
        world.content().damage(),
        ["gracchus-journal-a is corrupt at byte 4096"]
    );
}

#[test]
fn a_turn_whose_marks_are_both_lost_is_reported() {
    // Turn 2 has one round and two, and its marks are in the third sector.
    for rounds in [4, 5] {
        let world = with_rounds(rounds);
        overwrite(&world, 1, 1024..1536, 0);
        let mut note = world.disk.read(&dir().join(NOTE)).unwrap();
        note[1024..1536].fill(0);
        world.disk.replace(&dir().join(NOTE), &note).unwrap();
        assert!(world.content().is_in_part(), "{rounds}");
    }
}

#[test]
fn entries_without_a_header_and_the_small_file_are_not_taken_for_an_unfinished_creation() {
    let world = with_rounds(1);
    // 6e90ad78 writes no witness.
    witness::remove(&world.disk, dir()).unwrap();
    world.disk.remove_file(&dir().join(NOTE)).unwrap();
    overwrite(&world, 0, 0..PAGE as usize, 0);
    assert!(world.content().is_in_part());
}

#[test]
fn a_failed_round_at_the_end_of_a_file_is_no_damage() {
    let mut world = with_rounds(2);
    append(&mut world.log, "2");
    let mut round = world.round();
    round.push((
        JournalKey {
            topic_id: model::Uuid([9; 16]),
            ..round[0].0.clone()
        },
        round[0].1.clone(),
    ));
    world.disk.set_faults(SimFaults {
        sync_errors: 1_000_000,
        ..SimFaults::default()
    });
    assert!(world.journal.write(&round).is_err());
    world.disk.set_faults(SimFaults::default());
    world.journal.seal();
    world.write(&["3"]);
    assert_eq!(JournalReader::open(&world.disk, &file(0)).unwrap().count(), 4);
    assert_eq!(world.content().damage(), [""; 0]);
    assert_eq!(world.bases(), [0, 1, 2]);
}

#[test]
fn the_end_of_a_file_that_another_follows_is_missed() {
    let world = with_rounds(5);
    overwrite(&world, 0, 2 * PAGE as usize..4 * PAGE as usize, 0);
    assert_eq!(world.bases(), [0, 3, 4]);
    assert_eq!(
        world.content().damage(),
        ["gracchus-journal-a is missing its last 2 entries"]
    );
}

#[test]
fn without_the_small_file_everything_is_read_and_it_is_missed() {
    for content in [None, Some(b"".as_slice()), Some(&[0; PAGE as usize])] {
        let world = with_rounds(5);
        let note = dir().join(NOTE);
        match content {
            None => world.disk.remove_file(&note).unwrap(),
            Some(content) => world.disk.replace(&note, content).unwrap(),
        }
        assert_eq!(world.bases(), [0, 1, 2, 3, 4]);
        let what = if content.is_none() { "missing" } else { "corrupt" };
        assert_eq!(world.content().damage(), [format!("gracchus-journal is {what}")]);
        // The files are kept, all of them.
        world
            .content()
            .finish(&world.disk, dir(), &BTreeSet::new(), Replayed::InPart)
            .unwrap();
        assert!(!has_journal(&world.disk, dir()).unwrap());
        assert!(
            world
                .disk
                .exists(&dir().join("gracchus-journal-b.damaged"))
                .unwrap()
        );
    }
}

/// Power is lost, and the disk works again.
fn after_a_crash(disk: &SimDisk) -> JournalContent {
    disk.crash();
    disk.set_faults(SimFaults::default());
    JournalContent::read(disk, dir()).unwrap()
}

fn failing() -> SimFaults {
    SimFaults {
        write_errors: 150_000,
        sync_errors: 150_000,
        ..SimFaults::default()
    }
}

#[test]
fn a_power_cut_during_a_paced_fill_is_not_reported_as_corruption() {
    let bytes = 3 * FILL_PART as u64;
    let completed = (0..100).find(|calls| {
        let disk = SimDisk::new(*calls);
        disk.create_dir_all(dir()).unwrap();
        disk.sync_dir(Path::new("/")).unwrap();
        disk.cut_power_after(*calls);
        // Pacing ends in the middle of the second file.
        let is_paced = || disk.used() < 4 * FILL_PART as u64;
        let created = Journal::create_paced(&disk, dir(), bytes, ENTROPY, &is_paced);
        assert_eq!(after_a_crash(&disk).damage(), [""; 0], "after {calls} calls");
        created.is_ok() && (0..2).all(|half| disk.len(&file(half)).unwrap() == PAGE + bytes)
    });
    assert!(completed > Some(10), "{completed:?}");
}

#[test]
fn a_crash_while_the_journal_is_made_or_removed_leaves_nothing_that_looks_like_damage() {
    let mut left = 0;
    for seed in 0..600 {
        let disk = SimDisk::new(seed);
        disk.create_dir_all(dir()).unwrap();
        disk.sync_dir(Path::new("/")).unwrap();
        if seed % 2 == 0 {
            disk.set_faults(failing());
            let _ = Journal::create(&disk, dir(), BYTES, ENTROPY);
        } else {
            let mut world = World::on(disk.clone());
            (0..5).for_each(|round: i64| world.write(&[&round.to_string()]));
            world.sync();
            disk.set_faults(failing());
            let _ = Journal::remove(&disk, dir());
        }
        let content = after_a_crash(&disk);
        left += usize::from(content.is_present());
        assert_eq!(content.damage(), [""; 0], "seed {seed}");
        content
            .finish(&disk, dir(), &BTreeSet::new(), Replayed::Whole)
            .unwrap();
        assert!(!has_journal(&disk, dir()).unwrap());
    }
    assert!(left > 100, "{left}");
}

#[test]
fn a_partly_written_first_mark_is_no_damage_unless_entries_follow() {
    for (has_entries, expected) in [(false, 0), (true, 1)] {
        let mut world = World::new();
        if has_entries {
            world.write(&["kept"]);
        }
        let mut torn = content(&world, 0);
        torn[512 + 20..PAGE as usize].fill(0);
        let disk = SimDisk::new(1);
        disk.create_dir_all(dir()).unwrap();
        disk.replace(&file(0), &torn).unwrap();
        let content = JournalContent::read(&disk, dir()).unwrap();
        assert_eq!(content.damage().len(), expected, "{:?}", content.damage());
    }
}

#[test]
fn a_crash_while_a_file_takes_over_is_no_damage_and_loses_nothing() {
    for seed in 0..600 {
        let mut world = World::on(SimDisk::new(seed));
        (0..6).for_each(|round: i64| world.write(&[&round.to_string()]));
        world.checkpoint();
        append(&mut world.log, "6");
        let round = world.round();
        world.disk.set_faults(failing());
        let written = world.journal.write(&round);
        let content = after_a_crash(&world.disk);
        assert_eq!(content.damage(), [""; 0], "seed {seed}");
        let bases = world.bases();
        assert!(
            bases.windows(3).any(|bases| bases == [3, 4, 5]),
            "seed {seed}: {bases:?}"
        );
        assert!(
            written.is_err() || bases.ends_with(&[6]),
            "seed {seed}: {bases:?}"
        );
    }
}

#[test]
fn a_full_disk_keeps_no_journal_from_being_removed() {
    let world = with_rounds(5);
    world.disk.set_faults(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    });
    Journal::remove(&world.disk, dir()).unwrap();
    assert!(!has_journal(&world.disk, dir()).unwrap());
}

#[test]
fn the_loss_of_the_small_file_with_either_or_both_of_the_others_may_have_cost_records() {
    for rounds in [1, 3, 5, 8] {
        for (what, happen) in HAPPENINGS.iter().take(5) {
            for halves in [0..1, 1..2, 0..2] {
                let world = with_rounds(rounds);
                world.disk.remove_file(&dir().join(NOTE)).unwrap();
                halves.clone().for_each(|index| happen(&world, index));
                let content = world.content();
                assert!(content.is_in_part(), "{rounds} {what} {halves:?}");
                assert_eq!(content.damage()[0], "gracchus-journal is missing");
                content
                    .finish(&world.disk, dir(), &BTreeSet::new(), Replayed::InPart)
                    .unwrap();
                assert_eq!(world.content().damage(), [""; 0], "it is reported once");
            }
        }
    }
}

#[test]
fn a_journal_is_not_missed_after_an_earlier_release_has_run_or_the_directory_was_formatted() {
    let registers = |it: &LogDir| it.note_lives(None, Some(model::Uuid([2; 16]))).unwrap();
    let shuts_down = |it: &LogDir| it.mark_clean_shutdown(model::BrokerEpoch(1)).unwrap();
    let loses_its_epochs = |it: &LogDir| it.disk().remove_file(&dir().join(LIVES)).unwrap();
    let is_formatted = |it: &LogDir| {
        let meta = MetaProperties {
            cluster_id: "new".to_owned(),
            node_id: model::BrokerId(1),
            directory_id: None,
        };
        it.write_meta_properties(&meta).unwrap();
    };
    for (then, is_missed) in [
        (registers as fn(&LogDir), false),
        (shuts_down, false),
        (is_formatted, false),
        (loses_its_epochs, true),
        (|_| {}, true),
    ] {
        let disk = SimDisk::new(1);
        let log_dir = LogDir::open(std::sync::Arc::new(disk.clone()), dir()).unwrap();
        log_dir.note_lives(None, Some(model::Uuid([1; 16]))).unwrap();
        Journal::create(&disk, dir(), BYTES, ENTROPY).unwrap();
        for name in [NAMES[0], NAMES[1], NOTE] {
            disk.remove_file(&dir().join(name)).unwrap();
        }
        then(&log_dir);
        log_dir.take_last_shutdown().unwrap();
        let content = JournalContent::read(&disk, dir()).unwrap();
        assert_eq!([content.is_in_part(), content.is_deleted()], [is_missed; 2]);
    }
}

#[test]
fn a_journal_that_is_deleted_after_a_start_had_no_room_for_its_entries_is_missed() {
    let world = with_rounds(5);
    let content = world.content();
    let kept = content.keys().cloned().collect();
    world.disk.set_faults(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    });
    assert!(
        content
            .finish(&world.disk, dir(), &kept, Replayed::Whole)
            .is_err()
    );
    for name in [NAMES[0], NAMES[1], NOTE] {
        world.disk.remove_file(&dir().join(name)).unwrap();
    }
    assert!(world.content().is_in_part());
}
