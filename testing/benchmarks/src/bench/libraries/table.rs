//! The tables of a run, and the verdict on each goal: ours beside the best of the rivals, figure by figure.

use std::fmt::Write as _;

use super::cell;
use crate::bench::report::short;
use crate::bench::results::{Cell, Results};
use crate::bench::subject::Subject;

/// The libraries that begin so are ours; the one that is called so is judged.
const OURS: &str = "gracchus";

/// What ours has to be, in times the best rival.
#[derive(Clone, Copy)]
pub(super) enum Goal {
    AtLeast(f64),
    AtMost(f64),
    Below(f64),
}

/// A figure, and its goal if it has one.
pub(super) type Column = (&'static str, Option<Goal>);

/// One row on one broker.
pub(super) struct Table {
    pub(super) row: String,
    pub(super) broker: Subject,
    pub(super) libraries: Vec<String>,
    pub(super) columns: &'static [Column],
}

/// Adds goals and tables to a page. The ceiling is no broker that anybody runs, so nothing is judged on it.
pub(super) fn write(page: &mut String, results: &Results, tables: &[Table]) {
    page.push_str("\n## Goals\n\n| row | broker | figure | ours | best rival | ratio | goal | |\n");
    page.push_str("| --- | --- | --- | --- | --- | --- | --- | --- |\n");
    let is_judged = |table: &&Table| !matches!(table.broker, Subject::Ceiling | Subject::CeilingDurable);
    for table in tables.iter().filter(is_judged) {
        for (figure, goal) in table
            .columns
            .iter()
            .filter_map(|(figure, goal)| Some((figure, (*goal)?)))
        {
            let verdict = table.verdict(results, figure, goal);
            // Writing to a string cannot fail, here and below.
            let _ = writeln!(
                page,
                "| {} | {} | {figure} | {verdict} |",
                table.row, table.broker
            );
        }
    }
    page.push_str("\nBelow, a cell is the median, with the least and the most of several samples. Behind ours stands its ratio to the best rival.\n");
    for table in tables {
        table.write(page, results);
    }
}

impl Table {
    fn cell<'r>(&self, results: &'r Results, library: &str) -> Option<&'r Cell> {
        results.rows.get(&cell(&self.row, library))?.get(&self.broker)
    }

    fn median(&self, results: &Results, library: &str, figure: &str) -> Option<f64> {
        results.median(&cell(&self.row, library), self.broker, figure)
    }

    fn rivals(&self) -> impl Iterator<Item = &str> {
        self.libraries
            .iter()
            .map(String::as_str)
            .filter(|library| !library.starts_with(OURS))
    }

    fn best_rival(&self, results: &Results, figure: &str, goal: Goal) -> Option<(&str, f64)> {
        let all = self
            .rivals()
            .filter_map(|rival| Some((rival, self.median(results, rival, figure)?)));
        match goal {
            Goal::AtLeast(_) => all.max_by(|one, other| one.1.total_cmp(&other.1)),
            Goal::AtMost(_) | Goal::Below(_) => all.min_by(|one, other| one.1.total_cmp(&other.1)),
        }
    }

    /// The last five cells of a goal's line. A rival that failed might have been the best.
    fn verdict(&self, results: &Results, figure: &str, goal: Goal) -> String {
        let (Some(ours), Some((rival, best))) = (
            self.median(results, OURS, figure),
            self.best_rival(results, figure, goal),
        ) else {
            return " | | | | not measured".to_owned();
        };
        let ratio = ours / best;
        let (words, bound, is_met) = match goal {
            Goal::AtLeast(bound) => ("at least", bound, ratio >= bound),
            Goal::AtMost(bound) => ("at most", bound, ratio <= bound),
            Goal::Below(bound) => ("below", bound, ratio < bound),
        };
        let are_all_there = self
            .rivals()
            .all(|rival| self.median(results, rival, figure).is_some());
        let word = match (is_met, are_all_there) {
            (true, true) => "met",
            (true, false) => "open: a rival failed",
            (false, _) => "**missed**",
        };
        let [ours, best, ratio] = [ours, best, ratio].map(short);
        format!("{ours} | {best} ({rival}) | {ratio} | {words} {bound} | {word}")
    }

    fn write(&self, page: &mut String, results: &Results) {
        let heads: Vec<&str> = self.columns.iter().map(|(figure, _)| *figure).collect();
        let _ = writeln!(
            page,
            "\n## {} on {}\n\n| | {} | |",
            self.row,
            self.broker,
            heads.join(" | ")
        );
        let _ = writeln!(page, "|{}", " --- |".repeat(heads.len() + 2));
        for library in &self.libraries {
            let Some(cell) = self.cell(results, library) else {
                continue;
            };
            let entries = self
                .columns
                .iter()
                .map(|column| self.entry(results, library, *column));
            let entries: Vec<String> = entries.map(Option::unwrap_or_default).collect();
            let disturbed = (cell.strangers_max > crate::bench::STRANGERS_MAX)
                .then(|| format!("others took {:.0} %", cell.strangers_max * 100.0));
            let note = cell.note.clone().or(disturbed).unwrap_or_default();
            let _ = writeln!(page, "| {library} | {} | {note} |", entries.join(" | "));
        }
    }

    fn entry(&self, results: &Results, library: &str, (figure, goal): Column) -> Option<String> {
        let spread = self.cell(results, library)?.figures.get(figure)?;
        let mut entry = short(spread.median);
        if spread.values.len() > 1 {
            let _ = write!(entry, " ({} to {})", short(spread.min), short(spread.max));
        }
        let goal = goal.filter(|_| library.starts_with(OURS));
        if let Some((_, best)) = goal.and_then(|goal| self.best_rival(results, figure, goal)) {
            let _ = write!(entry, " = {} x", short(spread.median / best));
        }
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::ledger::Sample;
    use crate::bench::results::collect;
    use crate::bench::session::named;

    fn verdict(values: &[(&str, Option<f64>)], goal: Goal) -> String {
        let sample = |(library, value): &(&str, Option<f64>)| {
            let outcome = value.map(|value| (named([("x", value)]), 0.0));
            let outcome = outcome.ok_or_else(|| anyhow::anyhow!("it broke"));
            Sample::new(&cell("row", library), Subject::Kafka, 1, outcome)
        };
        let table = Table {
            row: "row".to_owned(),
            broker: Subject::Kafka,
            libraries: values.iter().map(|(library, _)| (*library).to_owned()).collect(),
            columns: &[],
        };
        table.verdict(
            &collect(&values.iter().map(sample).collect::<Vec<_>>()),
            "x",
            goal,
        )
    }

    #[test]
    fn ours_is_held_against_the_best_rival_of_each_figure() {
        let values = [
            ("gracchus", 300.0),
            ("gracchus-poll", 900.0),
            ("a", 100.0),
            ("b", 200.0),
        ];
        let values = values.map(|(library, value)| (library, Some(value)));
        assert_eq!(
            verdict(&values, Goal::AtLeast(1.3)),
            "300 | 200 (b) | 1.50 | at least 1.3 | met"
        );
        assert_eq!(
            verdict(&values, Goal::AtMost(3.0)),
            "300 | 100 (a) | 3.00 | at most 3 | met"
        );
        assert!(verdict(&values, Goal::Below(3.0)).ends_with("**missed**"));
    }

    #[test]
    fn no_goal_is_met_by_a_failure() {
        let goal = Goal::AtLeast(1.3);
        let rival_failed = [("gracchus", Some(3.0)), ("a", Some(1.0)), ("b", None)];
        assert!(verdict(&rival_failed, goal).ends_with("open: a rival failed"));
        assert!(verdict(&[("gracchus", None), ("a", Some(1.0))], goal).ends_with("not measured"));
    }
}
