//! What happens to a file of a sealed segment while its node runs.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::Result;
use harness::random::Random;

const PAGE: usize = 4096;

/// See the module.
#[derive(Clone, Copy, Debug)]
pub(super) enum Harm {
    /// One bit anywhere is another.
    Flipped,
    /// One bit of a batch's header is, in a field that no checksum covers.
    BaseOffset,
    Length,
    LeaderEpoch,
    Magic,
    /// A page is blank.
    BlankPage,
    /// All of it is overwritten.
    Garbage,
    /// Its end is missing.
    Cut,
    /// The file is gone.
    Gone,
}

/// Files by their extensions, and what happens to them. An odd number: each comes to leaders and followers in turns.
pub(super) const HARMS: [(&str, Harm); 13] = [
    ("log", Harm::Flipped),
    ("log", Harm::BlankPage),
    ("index", Harm::Garbage),
    ("log", Harm::BaseOffset),
    ("log", Harm::Cut),
    ("timeindex", Harm::Garbage),
    ("log", Harm::Length),
    ("log", Harm::Gone),
    ("index", Harm::Gone),
    ("log", Harm::LeaderEpoch),
    ("log", Harm::Garbage),
    ("timeindex", Harm::Cut),
    ("log", Harm::Magic),
];

impl Harm {
    /// Does it, by one call, to a file that holds `sound`. Yields what it holds then.
    pub(super) fn strike(self, path: &Path, sound: &[u8], random: &mut Random) -> Result<Option<Vec<u8>>> {
        let file = fs::File::options().write(true).open(path)?;
        let (mut bytes, anywhere) = (sound.to_vec(), random.below(sound.len()));
        let batch = batch_around(sound, anywhere);
        let mut flip = |position: usize| bytes[position] ^= 1 << random.below(8);
        match self {
            Harm::Flipped => flip(anywhere),
            Harm::BaseOffset => flip(batch + 7),
            Harm::Length => flip(batch + 11),
            Harm::LeaderEpoch => flip(batch + 15),
            Harm::Magic => flip(batch + 16),
            Harm::BlankPage => bytes
                .iter_mut()
                .skip(batch - batch % PAGE)
                .take(PAGE)
                .for_each(|byte| *byte = 0),
            Harm::Garbage => bytes.fill_with(|| random.below(256) as u8),
            Harm::Cut => {
                file.set_len(anywhere as u64)?;
                return Ok(Some(sound[..anywhere].to_vec()));
            }
            Harm::Gone => {
                fs::remove_file(path)?;
                return Ok(None);
            }
        }
        file.write_all_at(&bytes, 0)?;
        Ok(Some(bytes))
    }
}

/// Where the batch begins that a position of a segment is in.
fn batch_around(segment: &[u8], position: usize) -> usize {
    let next = |start: &usize| {
        let length = segment.get(start + 8..)?.first_chunk()?;
        Some(start + 12 + u32::from_be_bytes(*length) as usize).filter(|next| *next <= position)
    };
    std::iter::successors(Some(0), next).last().unwrap_or(0)
}
