//! Refuses patterns that are too costly to compile or match. `fancy-regex` does not bound the sum of its automata, and its
//! backtrack limit does not count the iterations of a counted loop.

use fancy_regex::{Expr, LookAround};

use super::Error;

/// The limit on a pattern's text with its counted repetitions expanded.
const BYTES_MAX: usize = 1 << 20;
const NODE_BYTES: usize = 4;
/// The fixed cost of a look-around's own automaton.
const LOOK_AROUND_BYTES: usize = 4 << 10;
/// The text does not bound the required iterations that match nothing, so this does: to fewer than 64.
const EMPTY_ITERATION_BYTES: usize = BYTES_MAX / 64;

#[derive(Clone, Copy)]
struct Cost {
    bytes: usize,
    can_be_empty: bool,
}

const EMPTY: Cost = Cost {
    bytes: 0,
    can_be_empty: true,
};

pub(super) fn check(pattern: &Expr) -> Result<(), Error> {
    cost(pattern, false, &mut Vec::new()).map(drop)
}

/// `groups` has the capturing groups that began earlier. The parser limits the depth of the recursion.
fn cost(expression: &Expr, is_behind: bool, groups: &mut Vec<Cost>) -> Result<Cost, Error> {
    let (bytes, can_be_empty) = match expression {
        Expr::Literal { val: text, .. } | Expr::Delegate { inner: text, .. } => (text.len(), false),
        // The engine would copy the group into the look-behind's automaton.
        Expr::Backref { .. } if is_behind => {
            return Err(Error::new("a look-behind cannot contain a back reference"));
        }
        Expr::Backref { group, .. } => {
            let group = groups.get(group.wrapping_sub(1)).unwrap_or(&EMPTY);
            (group.bytes, group.can_be_empty)
        }
        Expr::Group(child) => {
            let index = groups.len();
            groups.push(EMPTY);
            groups[index] = cost(child, is_behind, groups)?;
            (groups[index].bytes, groups[index].can_be_empty)
        }
        Expr::LookAround(child, kind) => {
            let is_behind = matches!(kind, LookAround::LookBehind | LookAround::LookBehindNeg);
            // A look-behind can be compiled twice, in both directions.
            let copies = if is_behind { 2 } else { 1 };
            let child = cost(child, is_behind, groups)?;
            (LOOK_AROUND_BYTES + copies * child.bytes, true)
        }
        Expr::Repeat { child, lo, hi, .. } => {
            let child = cost(child, is_behind, groups)?;
            let count = if *hi == usize::MAX { *lo } else { *hi };
            let mut bytes = child.bytes.saturating_mul(count.max(1));
            if child.can_be_empty && *lo > 1 {
                bytes = bytes.max(EMPTY_ITERATION_BYTES.saturating_mul(*lo));
            }
            (bytes, child.can_be_empty || *lo == 0)
        }
        _ => {
            let children = expression.children_iter().map(|it| cost(it, is_behind, groups));
            let children = children.collect::<Result<Vec<_>, _>>()?;
            let can_be_empty = match expression {
                Expr::Alt(_) => children.iter().any(|it| it.can_be_empty),
                Expr::Any { .. } => false,
                _ => children.iter().all(|it| it.can_be_empty),
            };
            let bytes = children.iter().map(|it| it.bytes).fold(0, usize::saturating_add);
            (bytes, can_be_empty)
        }
    };
    match bytes.saturating_add(NODE_BYTES) {
        bytes @ ..=BYTES_MAX => Ok(Cost { bytes, can_be_empty }),
        _ => Err(Error::new(
            "larger than the limit of 1 MiB once its repetitions are expanded",
        )),
    }
}
