//! Where a group is to be moved, and in which partitions, as a command line says it.

use clap::Args;
use client::Client;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::times::{self, Moment};
use model::TopicPartition;
use views::groups::reset::{Plan, Target};
use views::partitions::{Scope, in_scope};

/// `--to`, and the flags with which kafka-consumer-groups says the same.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct TargetArgs {
    /// Target: earliest, latest, an offset, +N or -N to shift, or a time: -15m, 14:30, 2026-12-17T14:30,
    /// @SECONDS
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    to: Option<String>,
    /// Same as --to earliest
    #[arg(long)]
    to_earliest: bool,
    /// Same as --to latest
    #[arg(long)]
    to_latest: bool,
    /// Same as --to OFFSET
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    to_offset: Option<i64>,
    /// Same as --to +N or --to -N
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset to a time such as 2026-12-17T14:30:00.000; UTC unless it has a zone, as in Kafka
    #[arg(long, value_name = "TIME", value_parser = datetime)]
    to_datetime: Option<Moment>,
    /// Reset to this long ago, such as 15m or PT15M
    #[arg(long, value_name = "PERIOD", value_parser = ago)]
    by_duration: Option<Moment>,
}

fn datetime(text: &str) -> Result<Moment, &'static str> {
    times::parse_kafka_datetime(text).ok_or("expected a time such as 2026-12-17T14:30:00.000")
}

fn ago(text: &str) -> Result<Moment, &'static str> {
    times::parse_kafka_duration(text)
        .or_else(|| Moment::parse(&format!("-{text}")))
        .ok_or("expected a period such as 15m or PT15M")
}

impl TargetArgs {
    pub(crate) fn target(&self) -> Result<Target, String> {
        let flags = [
            self.to_earliest.then_some(Target::Earliest),
            self.to_latest.then_some(Target::Latest),
            self.to_offset.map(Target::Offset),
            self.shift_by.map(Target::Shift),
            self.to_datetime
                .or(self.by_duration)
                .map(|time| Target::Time(time.0.max(0))),
        ];
        flags
            .into_iter()
            .flatten()
            .next()
            .map_or_else(|| parse(self.to.as_deref().unwrap_or_default()), Ok)
    }
}

/// Reads `earliest`, `latest`, an offset, `+N`, `-N`, or a time; a number behind `@` is one.
pub(crate) fn parse(text: &str) -> Result<Target, String> {
    let wrong = || {
        format!(
            "invalid target `{text}`; expected earliest, latest, an offset, +N, -N, or a time: {}",
            times::EXPECTED
        )
    };
    let offset = text.parse::<i64>().ok();
    match (text, text.split_at_checked(1), offset) {
        ("earliest", _, _) => Ok(Target::Earliest),
        ("latest", _, _) => Ok(Target::Latest),
        (_, Some(("+" | "-", _)), Some(by)) => Ok(Target::Shift(by)),
        (_, _, Some(offset)) => Ok(Target::Offset(offset)),
        _ => {
            let time = Moment::parse(text.strip_prefix('@').unwrap_or(text));
            time.map(|time| Target::Time(time.0)).ok_or_else(wrong)
        }
    }
}

/// The partitions that `TOPIC` or `TOPIC:0,1` name.
pub async fn scope(client: &Client, topics: &[String]) -> anyhow::Result<Vec<TopicPartition>> {
    Ok(in_scope(client, &Scope::parse(topics).map_err(Usage)?).await?)
}

/// Adds a note where an offset beyond all ends may have been meant as a time.
pub fn note_time(plan: &mut Plan, target: &Target) {
    if let Target::Offset(offset) = target
        && plan.ends.values().all(|end| offset > end)
    {
        plan.notes.extend(times::hint_for_offset(*offset));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_to_move_to_are_told_apart() {
        assert_eq!(parse("earliest"), Ok(Target::Earliest));
        assert_eq!(parse("7"), Ok(Target::Offset(7)));
        assert_eq!(parse("+7"), Ok(Target::Shift(7)));
        assert_eq!(parse("-7"), Ok(Target::Shift(-7)));
        assert_eq!(parse("@1781788200"), Ok(Target::Time(1_781_788_200_000)));
        assert_eq!(parse("@1781788200123"), Ok(Target::Time(1_781_788_200_123)));
        for time in ["-15m", "14:30", "2026-12-17T14:30Z"] {
            assert!(matches!(parse(time), Ok(Target::Time(_))), "{time}");
        }
        assert!(parse("start").unwrap_err().contains("expected earliest"));
    }
}
