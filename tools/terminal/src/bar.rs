//! The progress of long work, on the error output: how much is done, how fast, and how long the rest will take.
//!
//! A terminal gets a bar; a file or a pipe a plain line now and then, and none of work that is quickly over; beside JSON
//! nothing is shown.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _};
use std::time::{Duration, Instant};

use indicatif::{HumanCount, ProgressBar, ProgressDrawTarget, ProgressStyle};
pub use model::byte_size as size;

use crate::output::{Format, harmless};

/// The pause between two plain lines, and before the first.
const LINE_EVERY: Duration = Duration::from_secs(5);
/// The rate is that of so much of the past: throttles change while a move runs.
const WINDOW: Duration = Duration::from_secs(15);
/// Work that tells its progress more often is not looked at each time.
const SAMPLE_EVERY: Duration = Duration::from_millis(100);
/// A smaller file is soon read.
const LARGE_FILE: u64 = 1 << 20;

/// What is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Bytes,
    /// Things of this name, in the plural.
    Count(&'static str),
}

#[derive(Debug)]
enum Shown {
    Drawn(ProgressBar),
    /// With the time of the last line.
    Lines(Instant),
    Not,
}

/// One piece of long work. The bar leaves the terminal when this is dropped.
#[derive(Debug)]
pub struct Bar {
    what: String,
    unit: Unit,
    note: String,
    /// How much was done when, the oldest first.
    samples: VecDeque<(Instant, u64)>,
    shown: Shown,
}

impl Bar {
    /// `what` says what goes on, such as "moving".
    pub fn new(format: Format, what: &str, unit: Unit) -> Bar {
        let shown = match format {
            Format::Json => Shown::Not,
            Format::Table if io::stderr().is_terminal() => {
                let bar = ProgressBar::with_draw_target(Some(1), ProgressDrawTarget::stderr());
                let style = ProgressStyle::with_template("{bar:24} {wide_msg}");
                Shown::Drawn(bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())))
            }
            Format::Table => Shown::Lines(Instant::now()),
        };
        Bar {
            what: what.to_owned(),
            unit,
            note: String::new(),
            samples: VecDeque::new(),
            shown,
        }
    }

    /// A few words behind the figures from the next [`Bar::set`] on, such as "3 partitions to go".
    pub fn note(&mut self, note: &str) {
        self.note = harmless(note);
    }

    /// So much is done of so much; both may grow and shrink.
    pub fn set(&mut self, done: u64, total: u64) {
        let now = Instant::now();
        if !self.sample(now, done) {
            return;
        }
        let words = self.words(done, total);
        match &mut self.shown {
            Shown::Drawn(bar) => {
                bar.set_length(total.max(done).max(1));
                bar.set_position(done);
                bar.set_message(words);
            }
            Shown::Lines(last) if now.duration_since(*last) >= LINE_EVERY => {
                *last = now;
                eprintln!("{words}");
            }
            Shown::Lines(_) | Shown::Not => {}
        }
    }

    /// A line that stays, above the bar.
    pub fn say(&self, line: &str) {
        match &self.shown {
            Shown::Drawn(bar) => bar.suspend(|| eprintln!("{}", harmless(line))),
            Shown::Lines(_) => eprintln!("{}", harmless(line)),
            Shown::Not => {}
        }
    }

    /// Takes the bar off the terminal, for what is printed next.
    pub fn clear(&self) {
        if let Shown::Drawn(bar) = &self.shown {
            bar.finish_and_clear();
        }
    }

    /// Whether it was time for another sample.
    fn sample(&mut self, now: Instant, done: u64) -> bool {
        let age = |sample: &(Instant, u64)| now.duration_since(sample.0);
        if self.samples.back().is_some_and(|last| age(last) < SAMPLE_EVERY) {
            return false;
        }
        while self.samples.get(1).is_some_and(|second| age(second) >= WINDOW) {
            self.samples.pop_front();
        }
        self.samples.push_back((now, done));
        true
    }

    /// How much is done in a second; `None` while nothing is.
    fn rate(&self) -> Option<u64> {
        let (first, last) = (self.samples.front()?, self.samples.back()?);
        let gained = u128::from(last.1.checked_sub(first.1)?);
        let rate = (gained * 1000).checked_div(last.0.duration_since(first.0).as_millis())?;
        u64::try_from(rate).ok().filter(|rate| *rate > 0)
    }

    fn words(&self, done: u64, total: u64) -> String {
        let amount = |number: u64| match self.unit {
            Unit::Bytes => size(number),
            Unit::Count(_) => HumanCount(number).to_string(),
        };
        let mut words = format!("{}: {} of {}", self.what, amount(done), amount(total.max(done)));
        if let Unit::Count(things) = self.unit {
            words += &format!(" {things}");
        }
        if let Some(rate) = self.rate() {
            let left = span(total.saturating_sub(done).div_ceil(rate));
            words += &format!(", {}/s, {left} left", amount(rate));
        }
        if !self.note.is_empty() {
            words += &format!("; {}", self.note);
        }
        words
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Shows how far a large file is read, by whoever shares its position, until this is dropped.
pub async fn follow_file(file: io::Result<File>, format: Format, what: &str) {
    if let Ok(mut file) = file
        && let Ok(found) = file.metadata()
        && found.is_file()
        && found.len() >= LARGE_FILE
    {
        let mut bar = Bar::new(format, what, Unit::Bytes);
        while let Ok(position) = file.stream_position() {
            bar.set(position, found.len());
            tokio::time::sleep(SAMPLE_EVERY).await;
        }
    }
    std::future::pending().await
}

/// Seconds for people: `3m 20s`.
pub(crate) fn span(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m {}s", seconds / 60, seconds % 60),
        _ => format!("{}h {}m", seconds / 3600, seconds % 3600 / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_the_rate_of_late() {
        const MIB: u64 = 1 << 20;
        let mut bar = Bar::new(Format::Json, "moving", Unit::Bytes);
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        bar.sample(at(0), 0);
        assert_eq!(bar.words(0, 1000 * MIB), "moving: 0 B of 1000.00 MiB");
        bar.sample(at(10), 100 * MIB);
        bar.note("2 partitions to go");
        assert_eq!(
            bar.words(100 * MIB, 1000 * MIB),
            "moving: 100.00 MiB of 1000.00 MiB, 10.00 MiB/s, 1m 30s left; 2 partitions to go"
        );
        bar.sample(at(30), 120 * MIB);
        assert_eq!(bar.rate(), Some(MIB));
        bar.sample(at(60), 120 * MIB);
        assert_eq!(bar.rate(), None, "what stands still has no time left");
        bar.sample(at(61), 0);
        assert_eq!(bar.rate(), None, "nor has what began anew");
    }
}
