//! Free ports, and the addresses of a cluster's listeners. Ports are probed, not reserved.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context as _, Result, bail};

/// Where the nodes of a cluster listen, by node id.
#[derive(Clone)]
pub enum Addresses {
    /// On 127.0.0.1: for clients at port `base + id`, and as a controller `controller_offset` above that.
    Loopback { base: i32, controller_offset: i32 },
    /// On host `prefix.id`, at ports 9092 and 9093. The nodes reach this machine at `gateway`.
    Subnet { prefix: String, gateway: String },
}

impl Addresses {
    /// Free loopback ports for three consecutive ids, in the layout that `peers/kafka` uses.
    pub fn for_three(first_id: i32) -> Result<Addresses> {
        let first = free_block(25_000..28_000, 5, (0..3).chain(101..104))?;
        Ok(Addresses::Loopback {
            base: i32::from(first) - first_id,
            controller_offset: 101,
        })
    }

    /// Free loopback ports for the ids from 1 to `nodes`, in one [`free_block`].
    pub fn in_block(range: Range<u16>, step: usize, nodes: u16) -> Result<Addresses> {
        let base = free_block(range, step, 1..=2 * nodes)?.into();
        Ok(Addresses::Loopback {
            base,
            controller_offset: nodes.into(),
        })
    }

    /// The port of a node's client listener.
    pub fn port(&self, id: i32) -> i32 {
        match self {
            Addresses::Loopback { base, .. } => base + id,
            Addresses::Subnet { .. } => 9092,
        }
    }

    /// The address of a node's client listener.
    pub fn client(&self, id: i32) -> String {
        match self {
            Addresses::Loopback { .. } => format!("127.0.0.1:{}", self.port(id)),
            Addresses::Subnet { prefix, .. } => format!("{prefix}.{id}:{}", self.port(id)),
        }
    }

    /// The address of a node's controller listener.
    pub fn controller(&self, id: i32) -> String {
        match self {
            Addresses::Loopback {
                controller_offset, ..
            } => self.client(id + controller_offset),
            Addresses::Subnet { prefix, .. } => format!("{prefix}.{id}:9093"),
        }
    }

    /// The value of `listeners` for a node that is broker and controller.
    pub fn listeners(&self, id: i32) -> String {
        format!(
            "PLAINTEXT://{},CONTROLLER://{}",
            self.client(id),
            self.controller(id)
        )
    }
}

/// An ephemeral port that is free now, and that this process was not given before: its caller may not have bound it yet.
pub fn free_port() -> Result<u16> {
    static GIVEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    for _ in 0..100 {
        let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
        if GIVEN.lock().unwrap_or_else(PoisonError::into_inner).insert(port) {
            return Ok(port);
        }
    }
    bail!("no unused ephemeral port is left")
}

/// Whether a listener can bind a loopback port now.
pub fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// One of every `step`th port in `range`, such that the ports at all `offsets` from it are free.
///
/// Pass a range below the ephemeral ports, so that a port is still free when its node restarts. Some ports stay unbound
/// for long, so each process starts at a different block, and continues after the block that it probed last.
pub fn free_block(range: Range<u16>, step: usize, offsets: impl Iterator<Item = u16> + Clone) -> Result<u16> {
    static PROBED: AtomicUsize = AtomicUsize::new(0);
    let blocks: Vec<u16> = range.clone().step_by(step).collect();
    let next = || std::process::id() as usize + PROBED.fetch_add(1, Ordering::Relaxed);
    (0..blocks.len())
        .map(|_| blocks[next() % blocks.len()])
        .find(|first| offsets.clone().all(|offset| is_free(first + offset)))
        .with_context(|| format!("no free ports between {} and {}", range.start, range.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_not_returned_twice() {
        let ports: BTreeSet<u16> = (0..1_000).map(|_| free_port().unwrap()).collect();
        assert_eq!(ports.len(), 1_000);
    }

    #[test]
    fn a_block_with_a_port_in_use_is_skipped() {
        let first = free_block(25_000..28_000, 5, 0..10).unwrap();
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, first + 2)).unwrap();
        for _ in 0..2 {
            assert_eq!(free_block(first..first + 10, 5, 0..3).unwrap(), first + 5);
        }
    }
}
