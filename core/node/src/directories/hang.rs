//! What a broker does about a disk that hangs without an error. Kafka has no counterpart.

/// A watched directory.
#[derive(Clone, Copy, Debug)]
pub struct DiskState {
    /// For how long it has not responded, in the unit of the timeout.
    pub stalled: u32,
    /// Whether it holds replicas, and not only the metadata log.
    pub has_replicas: bool,
    /// Whether the broker has failed it.
    pub is_failed: bool,
    /// Whether the metadata shows that.
    pub is_known_as_failed: bool,
}

/// The result of [`check_hangs`], by the indexes of the directories.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Hangs {
    /// These are to be failed.
    pub to_fail: Vec<usize>,
    /// Because of this one the broker asks to be fenced.
    pub withdraws: Option<usize>,
}

/// A hung directory is failed if the broker can do without it. The first of `dirs` holds the metadata log.
pub fn check_hangs(dirs: &[DiskState], timeout: u32) -> Hangs {
    let responds = |dir: &DiskState| !dir.is_failed && dir.stalled < timeout / 2;
    // Failing the last directory would halt the node.
    let has_spare =
        dirs.first().is_some_and(responds) && dirs.iter().any(|dir| dir.has_replicas && responds(dir));
    let mut hangs = Hangs::default();
    for (index, dir) in dirs.iter().enumerate() {
        if dir.stalled < timeout || dir.is_known_as_failed {
            continue;
        }
        hangs.to_fail.extend(has_spare.then_some(index));
        // The failure has had no effect in time: the thread that applies metadata may hang on the same disk.
        if !has_spare || dir.stalled >= 2 * timeout {
            hangs.withdraws = Some(index);
        }
    }
    hangs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hung_directory_is_failed_if_another_works_and_otherwise_the_broker_withdraws() {
        let check = |stalled: [u32; 2]| {
            let dirs = stalled.map(|stalled| DiskState {
                stalled,
                has_replicas: true,
                is_failed: false,
                is_known_as_failed: false,
            });
            let hangs = check_hangs(&dirs, 20);
            (hangs.to_fail, hangs.withdraws)
        };
        assert_eq!(check([0, 19]), (vec![], None));
        assert_eq!(check([0, 20]), (vec![1], None));
        assert_eq!(check([0, 40]), (vec![1], Some(1)), "the failure had no effect");
        assert_eq!(check([10, 20]), (vec![], Some(1)), "the other is slow too");
        assert_eq!(check([20, 0]), (vec![], Some(0)), "it holds the metadata log");
    }
}
