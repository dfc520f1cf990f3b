//! `gracchus log`: look into the files of a data directory.

use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use crate::units;
use anyhow::Context as _;
use clap::{Args, Subcommand, ValueEnum};
use gracchus_log_dump::{Decoder, Findings, Indexes, Options, Records, Texts, dump_file};

#[derive(Debug, Subcommand)]
pub enum LogCommand {
    /// Print segments, indexes, snapshots and checkpoints as text
    Dump(DumpArgs),
}

#[derive(Debug, Args)]
pub struct DumpArgs {
    /// Files or partition directories to dump
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Level of detail
    #[arg(short, long, value_enum, default_value_t)]
    show: Show,
    /// Decoder for keys and values [default: chosen by the directory name]
    #[arg(long, value_enum)]
    decoder: Option<DecoderName>,
    /// Maximum number of bytes to read from each segment
    #[arg(long, value_name = "BYTES", value_parser = units::amount::<u64>(units::Unit::Bytes, 0))]
    max_bytes: Option<u64>,
    /// Verify indexes against their segments and print only mismatches
    #[arg(long)]
    verify_indexes: bool,
}

/// How much of a log is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Show {
    /// One line per batch
    Batches,
    /// One line per batch and per record
    Records,
    /// Records with their keys and values
    #[default]
    Contents,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DecoderName {
    Text,
    Groups,
    Transactions,
    ShareState,
    Metadata,
}

pub fn run(command: &LogCommand) -> anyhow::Result<()> {
    let LogCommand::Dump(args) = command;
    let mut files = Vec::new();
    for path in &args.files {
        if path.is_dir() {
            let mut inside = std::fs::read_dir(path)
                .with_context(|| path.display().to_string())?
                .map(|entry| entry.map(|entry| entry.path()))
                .collect::<io::Result<Vec<PathBuf>>>()?;
            let is_index = |path: &Path| {
                path.extension()
                    .is_some_and(|it| it == "index" || it == "timeindex")
            };
            inside.retain(|path| path.is_file() && (!args.verify_indexes || is_index(path)));
            inside.sort();
            files.extend(inside);
        } else {
            files.push(path.clone());
        }
    }
    dump_files(&files, |path| args.options(path))
}

impl DumpArgs {
    fn options(&self, path: &Path) -> Options {
        let decoder = match self.decoder {
            None => decoder_for(path),
            Some(DecoderName::Text) => Decoder::STRINGS,
            Some(DecoderName::Groups) => Decoder::Groups,
            Some(DecoderName::Transactions) => Decoder::Transactions,
            Some(DecoderName::ShareState) => Decoder::ShareState,
            Some(DecoderName::Metadata) => Decoder::Metadata,
        };
        Options {
            records: match self.show {
                Show::Batches => Records::None,
                Show::Records => Records::Outlines,
                Show::Contents => Records::Contents(decoder),
            },
            without_metadata: false,
            max_bytes: self.max_bytes,
            indexes: if self.verify_indexes {
                Indexes::Verify
            } else {
                Indexes::Print
            },
            texts: Texts::Print,
        }
    }
}

/// The decoder for a file by where it lies: snapshots are of the metadata log wherever they are.
fn decoder_for(path: &Path) -> Decoder {
    if path
        .extension()
        .is_some_and(|extension| extension == "checkpoint")
    {
        return Decoder::Metadata;
    }
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let folder = absolute.parent().and_then(Path::file_name).unwrap_or_default();
    Decoder::for_folder(&folder.to_string_lossy())
}

/// Prints files one after the other, and at the end what was wrong in any of them.
pub fn dump_files(files: &[PathBuf], options: impl Fn(&Path) -> Options) -> anyhow::Result<()> {
    let mut out = BufWriter::new(io::stdout().lock());
    let mut findings = Findings::default();
    for path in files {
        writeln!(out, "Dumping {}", path.display())?;
        let known = dump_file(path, &options(path), &mut findings, &mut out)
            .with_context(|| format!("cannot dump {}", path.display()))?;
        if !known {
            out.flush()?;
            // Its name says nothing of its kind; that it is not there is a mistake all the same.
            path.metadata()
                .with_context(|| format!("cannot dump {}", path.display()))?;
            eprintln!("Ignoring unknown file {}", path.display());
        }
    }
    out.flush()?;
    eprint!("{findings}");
    Ok(())
}
