//! Further copies of each partition, as cheap as they can be had: the bytes go by `sendfile` through a socket of the loopback,
//! and are checked, written and synced as the first copy was. Nothing is asked for, and the way back costs nothing.

use std::io::Read as _;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::thread;

use anyhow::{Context as _, Result, ensure};

use crate::log::Partition;
use crate::sync::Syncer;

/// Holds the longest batch, and what gathers behind it.
const BUFFER: usize = 2 << 20;

/// What stands for another node.
pub(crate) struct Follower {
    /// None: a copy counts once it is written.
    pub(crate) syncer: Option<Arc<Syncer>>,
}

impl Follower {
    /// A copy that follows a partition as long as the process lives.
    pub(crate) fn follow(&self, original: &Arc<Partition>, path: &Path) -> Result<Arc<Partition>> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let out = TcpStream::connect(listener.local_addr()?)?;
        out.set_nodelay(true)?;
        let (incoming, _) = listener.accept()?;
        let copy = Arc::new(Partition::create(path)?);
        let (original, written, syncer) = (original.clone(), copy.clone(), self.syncer.clone());
        spawn(move || send(&original, &out));
        spawn(move || receive(incoming, &written, syncer.as_deref()));
        Ok(copy)
    }
}

fn spawn(work: impl FnOnce() -> Result<()> + Send + 'static) {
    thread::spawn(|| work().inspect_err(|error| eprintln!("ceiling: a copy stands still: {error:#}")));
}

fn send(original: &Partition, out: &TcpStream) -> Result<()> {
    let mut position = 0;
    loop {
        let length = original.wait_beyond(position) - position;
        rustix::fs::sendfile(out, &original.file, Some(&mut position), length as usize)?;
    }
}

fn receive(mut incoming: TcpStream, copy: &Arc<Partition>, syncer: Option<&Syncer>) -> Result<()> {
    let (mut buffer, mut filled) = (vec![0; BUFFER], 0);
    loop {
        let read = incoming.read(&mut buffer[filled..])?;
        ensure!(read > 0, "a batch is longer than {BUFFER} bytes");
        filled += read;
        let mut taken = 0;
        while let Some(length) = whole_batch(&buffer[taken..filled]) {
            let appended = copy.append(&mut buffer[taken..taken + length])?;
            let appended = appended.context("a batch was damaged on its way")?;
            taken += length;
            match syncer {
                Some(syncer) if appended.makes_dirty => syncer.add(vec![copy.clone()]),
                Some(_) => {}
                None => copy.count_up_to(appended.end_offset),
            }
        }
        buffer.copy_within(taken..filled, 0);
        filled -= taken;
    }
}

/// The length of the batch that some bytes begin with, if all of it is there.
fn whole_batch(bytes: &[u8]) -> Option<usize> {
    let length = 12 + u32::from_be_bytes(*bytes.get(8..)?.first_chunk()?) as usize;
    (length <= bytes.len()).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::tests::batch;

    #[test]
    fn a_copy_counts_once_it_has_the_same_bytes() {
        let path = |name| std::env::temp_dir().join(format!("ceiling-{}-{name}", std::process::id()));
        let original = Arc::new(Partition::create(&path("original")).unwrap());
        let follower = Follower { syncer: None };
        let copy = follower.follow(&original, &path("copy")).unwrap();
        for length in [100, 900_000, 900_000, 900_000, 70] {
            original.append(&mut batch(2, length)).unwrap().unwrap();
        }
        copy.wait_synced(10);
        let files = [path("original"), path("copy")];
        let [first, second] = files.each_ref().map(|file| std::fs::read(file).unwrap());
        assert!(first == second && first.len() == 2_700_170);
        files.iter().for_each(|file| std::fs::remove_file(file).unwrap());
    }
}
