//! Which segments become one: compaction leaves little of each, and they would get smaller and more with each time.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use model::Offset;

use crate::log::LogToClean;
use crate::segment::can_hold;
use disk::if_there;

/// So many become one at most: two files of each are open while they do.
const TOGETHER: usize = 64;

/// Puts neighbours together as long as they fit into one segment by their sizes of now.
pub(super) fn of(log: &LogToClean, range: Range<usize>) -> io::Result<VecDeque<Range<usize>>> {
    let (config, segments) = (&log.config, log.segments());
    let most = [
        u64::from(config.segment_bytes),
        u64::from(config.segment_index_bytes),
        u64::from(config.segment_index_bytes),
    ];
    let mut groups: VecDeque<Range<usize>> = VecDeque::new();
    let mut sizes = [0; 3];
    for index in range {
        let Some(segment) = segments.get(index) else { break };
        let files = segment.files();
        let own = [
            segment.size(),
            if_there(log.disk.len(&files.offset_index()))?.unwrap_or(0),
            if_there(log.disk.len(&files.time_index()))?.unwrap_or(0),
        ];
        let last_offset = Offset(log.reader.end_of(index).0.saturating_sub(1));
        let fits = |group: &&mut Range<usize>| {
            let together = sizes.iter().zip(own).map(|(sum, own)| sum + own);
            let first = segments.get(group.start).map(|first| first.base_offset());
            together.zip(most).all(|(sum, most)| sum <= most)
                && group.len() < TOGETHER
                && first.is_some_and(|first| can_hold(first, last_offset))
        };
        match groups.back_mut().filter(fits) {
            Some(group) => group.end = index + 1,
            None => {
                groups.push_back(index..index + 1);
                sizes = [0; 3];
            }
        }
        for (sum, own) in sizes.iter_mut().zip(own) {
            *sum += own;
        }
    }
    Ok(groups)
}
