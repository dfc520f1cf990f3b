//! The requests of the trace, as bytes: what a current client sends, written down field by field.

use harness::raw::Frame;

/// Produce 9 of one batch to each of so many partitions.
pub(crate) fn produce(topic: &str, acks: i16, partitions: i32, batch: &[u8]) -> Vec<u8> {
    let mut frame = Frame::new(0, 9);
    frame.varint(0);
    frame.i16(acks);
    frame.i32(30_000);
    frame.array(1);
    frame.bytes(topic.as_bytes());
    frame.array(partitions as usize);
    for partition in 0..partitions {
        frame.i32(partition);
        frame.bytes(batch);
        frame.end();
    }
    frame.end();
    frame.end();
    frame.finish()
}

/// What a fetch asks for.
#[derive(Clone, Copy)]
pub(crate) struct Fetch<'a> {
    pub(crate) topic: &'a str,
    /// Partitions from 0 on; none in a later round of a session.
    pub(crate) partitions: i32,
    pub(crate) offset: i64,
    pub(crate) max_bytes: i32,
    pub(crate) max_wait_ms: i32,
    /// The session's id and epoch; 0 and -1 for none.
    pub(crate) session: (i32, i32),
}

/// Fetch 12.
pub(crate) fn fetch(fetch: Fetch<'_>) -> Vec<u8> {
    let mut frame = Frame::new(1, 12);
    frame.i32(-1);
    frame.i32(fetch.max_wait_ms);
    frame.i32(1);
    frame.i32(fetch.max_bytes);
    frame.i8(0);
    frame.i32(fetch.session.0);
    frame.i32(fetch.session.1);
    frame.array(usize::from(fetch.partitions > 0));
    if fetch.partitions > 0 {
        frame.bytes(fetch.topic.as_bytes());
        frame.array(fetch.partitions as usize);
        for partition in 0..fetch.partitions {
            frame.i32(partition);
            frame.i32(-1);
            frame.i64(fetch.offset);
            frame.i32(-1);
            frame.i64(-1);
            frame.i32(fetch.max_bytes);
            frame.end();
        }
        frame.end();
    }
    frame.array(0);
    frame.bytes(b"");
    frame.end();
    frame.finish()
}

/// Heartbeat 4.
pub(super) fn heartbeat(group: &str, generation: i32, member: &str) -> Vec<u8> {
    let mut frame = Frame::new(12, 4);
    frame.bytes(group.as_bytes());
    frame.i32(generation);
    frame.bytes(member.as_bytes());
    frame.varint(0);
    frame.end();
    frame.finish()
}

/// A batch of at most `size` bytes, of records with values of 200 bytes.
pub(crate) fn batch(size: usize, now_ms: i64) -> Vec<u8> {
    const VALUE: [u8; 200] = [b'v'; 200];
    let mut records = Frame(Vec::new());
    let mut count = 0;
    while 61 + records.0.len() + 212 <= size || count == 0 {
        let mut record = Frame(Vec::new());
        record.i8(0);
        record.varint(0);
        // Zigzag, as all numbers of a record.
        record.varint(count as usize * 2);
        record.varint(1);
        record.varint(VALUE.len() * 2);
        record.0.extend_from_slice(&VALUE);
        record.varint(0);
        records.varint(record.0.len() * 2);
        records.0.extend_from_slice(&record.0);
        count += 1;
    }
    let mut covered = Frame(Vec::new());
    covered.i16(0);
    covered.i32(count - 1);
    covered.i64(now_ms);
    covered.i64(now_ms);
    covered.i64(-1);
    covered.i16(-1);
    covered.i32(-1);
    covered.i32(count);
    covered.0.extend_from_slice(&records.0);
    let mut batch = Frame(Vec::new());
    batch.i64(0);
    batch.i32((covered.0.len() + 9) as i32);
    batch.i32(-1);
    batch.i8(2);
    batch
        .0
        .extend_from_slice(&crc32c::crc32c(&covered.0).to_be_bytes());
    batch.0.extend_from_slice(&covered.0);
    batch.0
}
