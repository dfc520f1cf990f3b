//! Requests that several campaigns send, as a current client writes them.

use crate::raw::Frame;

/// No session ends, and no rebalance, while a campaign is slow.
const TIMEOUT_MS: i32 = 1_800_000;

/// Metadata 12 of one topic, or of all.
pub fn metadata(topic: Option<&str>) -> Frame {
    let mut frame = Frame::new(3, 12);
    match topic {
        Some(topic) => {
            frame.array(1);
            frame.i64(0);
            frame.i64(0);
            frame.bytes(topic.as_bytes());
            frame.end();
        }
        None => frame.null(),
    }
    frame.i8(0);
    frame.i8(0);
    frame.end();
    frame
}

/// CreateTopics 5 of topics with one partition and one replica.
pub fn create_topics(names: &[String]) -> Frame {
    let mut frame = Frame::new(19, 5);
    frame.array(names.len());
    for name in names {
        frame.bytes(name.as_bytes());
        frame.i32(1);
        frame.i16(1);
        frame.array(0);
        frame.array(0);
        frame.end();
    }
    frame.i32(600_000);
    frame.i8(0);
    frame.end();
    frame
}

/// FindCoordinator 3 of a group.
pub fn find_coordinator(group: &str) -> Frame {
    let mut frame = Frame::new(10, 3);
    frame.bytes(group.as_bytes());
    frame.i8(0);
    frame.end();
    frame
}

/// JoinGroup 6 of a member; a new one has no id.
pub fn join_group(group: &str, member: &str, subscription: &[u8]) -> Frame {
    let mut frame = Frame::new(11, 6);
    frame.bytes(group.as_bytes());
    frame.i32(TIMEOUT_MS);
    frame.i32(TIMEOUT_MS);
    frame.bytes(member.as_bytes());
    frame.null();
    frame.bytes(b"consumer");
    frame.array(1);
    frame.bytes(b"range");
    frame.bytes(subscription);
    frame.end();
    frame.end();
    frame
}

/// SyncGroup 4; that of the leader has members, and what each is assigned.
pub fn sync_group(group: &str, generation: i32, member: &str, assigned: &[(&str, &str)]) -> Frame {
    let mut frame = Frame::new(14, 4);
    frame.bytes(group.as_bytes());
    frame.i32(generation);
    frame.bytes(member.as_bytes());
    frame.null();
    frame.array(assigned.len());
    for (member, assignment) in assigned {
        frame.bytes(member.as_bytes());
        frame.bytes(assignment.as_bytes());
        frame.end();
    }
    frame.end();
    frame
}
