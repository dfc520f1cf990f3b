//! Refuses patterns that are too costly to compile or match. `fancy-regex` does not bound the sum of its automata, and its
//! backtrack limit does not count the iterations of a counted loop.

use fancy_regex::{Assertion, Expr, LookAround};

use super::Error;

/// The limit on a pattern's text with its counted repetitions expanded.
const BYTES_MAX: usize = 1 << 20;
const NODE_BYTES: usize = 4;
/// A short class such as `[^a]` takes many states in UTF-8.
const CLASS_BYTES_MIN: usize = 32;
/// The fixed cost of the automaton that a look-around or an atomic group has to itself.
const AUTOMATON_BYTES: usize = 4 << 10;
/// The text does not bound iterations that match nothing, so this does: to fewer than 64.
const EMPTY_ITERATION_BYTES: usize = BYTES_MAX / 64;
/// A match keeps every group for every state, so more groups lower the limit.
const FREE_GROUPS: usize = 16;

#[derive(Clone, Copy)]
struct Cost {
    bytes: usize,
    can_be_empty: bool,
}

struct Estimator {
    backtracks: bool,
    /// The capturing groups so far; `None` while one is open.
    groups: Vec<Option<Cost>>,
}

pub(super) fn check(pattern: &Expr) -> Result<(), Error> {
    let mut estimator = Estimator {
        backtracks: backtracks(pattern),
        groups: Vec::new(),
    };
    let bytes = estimator.cost(pattern, false)?.bytes;
    within_limit(bytes.saturating_mul(estimator.groups.len()) / FREE_GROUPS).map(drop)
}

fn within_limit(bytes: usize) -> Result<usize, Error> {
    match bytes {
        ..=BYTES_MAX => Ok(bytes),
        _ => Err(Error::new(
            "larger than the limit of 1 MiB once its repetitions are expanded",
        )),
    }
}

/// Whether the engine may run the expression by backtracking, instead of in linear time.
fn backtracks(expression: &Expr) -> bool {
    matches!(
        expression,
        Expr::LookAround(..)
            | Expr::Backref { .. }
            | Expr::AtomicGroup(_)
            | Expr::Assertion(Assertion::WordBoundary | Assertion::NotWordBoundary)
    ) || expression.children_iter().any(backtracks)
}

impl Estimator {
    /// The parser limits the depth of the recursion.
    fn cost(&mut self, expression: &Expr, is_behind: bool) -> Result<Cost, Error> {
        let (bytes, can_be_empty) = match expression {
            Expr::Literal { val, .. } => (val.len(), false),
            Expr::Delegate { inner, .. } => (inner.len().max(CLASS_BYTES_MIN), false),
            Expr::Any { .. } => (CLASS_BYTES_MIN, false),
            // The engine would copy the group into the look-behind's automaton.
            Expr::Backref { .. } if is_behind => {
                return Err(Error::new("a look-behind cannot contain a back reference"));
            }
            Expr::Backref { group, .. } => match self.groups.get(group.wrapping_sub(1)) {
                Some(Some(group)) => (group.bytes, group.can_be_empty),
                _ => return Err(Error::new("a back reference must follow its group")),
            },
            Expr::Group(child) => {
                let index = self.groups.len();
                self.groups.push(None);
                let child = self.cost(child, is_behind)?;
                self.groups[index] = Some(child);
                (child.bytes, child.can_be_empty)
            }
            Expr::LookAround(child, kind) => {
                let is_behind = matches!(kind, LookAround::LookBehind | LookAround::LookBehindNeg);
                // A look-behind can be compiled twice, in both directions.
                let copies = if is_behind { 2 } else { 1 };
                let child = self.cost(child, is_behind)?;
                (AUTOMATON_BYTES + copies * child.bytes, true)
            }
            Expr::AtomicGroup(child) => {
                let child = self.cost(child, is_behind)?;
                (AUTOMATON_BYTES + child.bytes, child.can_be_empty)
            }
            Expr::Repeat { child, lo, hi, .. } => {
                let mut child = self.cost(child, is_behind)?;
                let count = if *hi == usize::MAX { *lo } else { *hi }.max(1);
                if self.backtracks && child.can_be_empty && count > 1 {
                    child.bytes = child.bytes.max(EMPTY_ITERATION_BYTES);
                }
                (child.bytes.saturating_mul(count), child.can_be_empty || *lo == 0)
            }
            _ => {
                let children = expression.children_iter().map(|it| self.cost(it, is_behind));
                let children = children.collect::<Result<Vec<_>, _>>()?;
                let can_be_empty = match expression {
                    Expr::Alt(_) => children.iter().any(|it| it.can_be_empty),
                    _ => children.iter().all(|it| it.can_be_empty),
                };
                let bytes = children.iter().map(|it| it.bytes).fold(0, usize::saturating_add);
                (bytes, can_be_empty)
            }
        };
        Ok(Cost {
            bytes: within_limit(bytes.saturating_add(NODE_BYTES))?,
            can_be_empty,
        })
    }
}
