//! The log seen from outside the crate: against what Apache Kafka has written, and against a model.

// Helpers outside `#[test]` functions may unwrap as tests may.
#![cfg(test)]

mod compaction;
mod golden;
mod log;
mod model;

// For `log::support`, which names these by their `crate::` paths.
use storage::*;

/// The scrubber finds nothing in a log that nobody has damaged.
fn assert_scrubs_clean(log: &storage::Log) {
    let mut offset = log.log_start_offset();
    while let Some(sealed) = log.sealed_segment(offset, log.log_end_offset()) {
        offset = sealed.offsets().end;
        let mut check = storage::Check::begin(sealed).unwrap();
        while check.step().unwrap().is_some() {}
        let found = check.finish(::model::Offset::ZERO).unwrap();
        assert_eq!(
            found.map(|it| (it.sealed.path(), it.holes, it.wrong_indexes)),
            None
        );
    }
}
