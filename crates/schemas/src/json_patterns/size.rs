//! Bounds what `fancy-regex` builds from a schema's patterns. It limits each automaton, but a pattern can have thousands.

use fancy_regex::{Expr, LookAround};

use super::{Limits, is_plain, parse};

/// The limit on the elements of all patterns together. Each may get an automaton of its own.
const ELEMENTS_MAX: usize = 16_384;
/// The limit on the elements of one pattern with its repetitions expanded. The backtrack limit does not count the iterations of
/// a counted loop, and the engine multiplies counts without checking for overflow.
const EXPANDED_MAX: usize = 1 << 17;
/// The limit on a pattern's Unicode classes, which take kilobytes each before the engine applies its limit.
const CLASSES_MAX: usize = 4_096;

pub(super) fn check_classes(pattern: &str) -> Result<(), String> {
    match pattern.matches(r"\p").count() + pattern.matches(r"\P").count() {
        ..=CLASSES_MAX => Ok(()),
        _ => Err(format!("a pattern has more than {CLASSES_MAX} Unicode classes")),
    }
}

/// The elements of the patterns so far.
#[derive(Default)]
pub(super) struct Budget {
    elements: usize,
}

impl Budget {
    pub(super) fn spend(&mut self, elements: usize) -> Result<(), String> {
        self.elements += elements;
        match self.elements {
            ..=ELEMENTS_MAX => Ok(()),
            _ => Err(format!(
                "the patterns with look-around or back references have more than {ELEMENTS_MAX} elements"
            )),
        }
    }

    /// Returns the limits for each automaton of the pattern, so that all of them together stay within `limits`.
    pub(super) fn admit(&mut self, pattern: &str, limits: Limits) -> Result<Limits, String> {
        let Some(mut tree) = parse(pattern) else {
            return Ok(limits);
        };
        let (has_one_automaton, before) = (is_plain(&tree), self.elements);
        self.flatten(&mut tree, false, &mut 1)?;
        let mut flat = String::new();
        tree.to_str(&mut flat, 0);
        // The flat pattern overestimates, because the engine runs some counted loops without expanding them.
        Ok(match has_one_automaton || limits.backtracking(&flat).is_ok() {
            true => limits,
            false => limits.shared_by(self.elements - before),
        })
    }

    /// Makes a plain pattern whose automaton is at least as large as all of the original's, and returns its expanded length.
    /// The parser limits the depth of the recursion.
    fn flatten(
        &mut self,
        tree: &mut Expr,
        is_behind: bool,
        longest_group: &mut usize,
    ) -> Result<usize, String> {
        self.spend(1)?;
        let before = self.elements;
        let looks_behind = matches!(
            tree,
            Expr::LookAround(_, LookAround::LookBehind | LookAround::LookBehindNeg)
        );
        let children = tree.children_iter_mut();
        let lengths = children.map(|it| self.flatten(it, is_behind || looks_behind, longest_group));
        let mut length = lengths.sum::<Result<usize, String>>()?.max(1);
        match tree {
            Expr::Literal { .. }
            | Expr::Any { .. }
            | Expr::Delegate { .. }
            | Expr::Concat(_)
            | Expr::Alt(_) => {}
            Expr::Repeat { lo, hi, .. } => {
                length = length.saturating_mul(if *hi == usize::MAX { *lo } else { *hi.max(lo) })
            }
            Expr::Group(_) => *longest_group = length.max(*longest_group),
            Expr::LookAround(child, _) | Expr::AtomicGroup(child) => {
                let child = std::mem::replace(&mut **child, Expr::Empty);
                // A look-behind can be compiled twice, in both directions.
                *tree = match looks_behind {
                    true => {
                        self.spend(self.elements - before)?;
                        Expr::Concat(vec![child.clone(), child])
                    }
                    false => child,
                };
            }
            // The translation of a back reference tests whether its group has matched.
            Expr::Conditional { .. } => *tree = Expr::Concat(tree.children_iter().cloned().collect()),
            // The engine would copy the group into the look-behind's automaton.
            Expr::Backref { .. } | Expr::BackrefWithRelativeRecursionLevel { .. } if is_behind => {
                return Err("a look-behind cannot contain a back reference".to_owned());
            }
            Expr::Backref { .. } | Expr::BackrefWithRelativeRecursionLevel { .. } => {
                (length, *tree) = (*longest_group, character());
            }
            Expr::SubroutineCall(_) | Expr::Absent(_) | Expr::DefineGroup { .. } => {
                return Err("a pattern cannot have a subroutine or an absent operator".to_owned());
            }
            _ => *tree = character(),
        }
        match length {
            ..=EXPANDED_MAX => Ok(length),
            _ => Err("a pattern is too large once its repetitions are expanded".to_owned()),
        }
    }
}

fn character() -> Expr {
    Expr::Literal {
        val: "a".to_owned(),
        casei: false,
    }
}
