//! Finds the patterns whose meaning the optimizer of `fancy-regex` changes. `jsonschema` always runs it on the keys of
//! `patternProperties`, so such a key is rejected rather than matched wrongly.

use std::mem::discriminant;

use fancy_regex::Expr;

use super::parse;

pub(super) fn check_key(pattern: &str) -> Result<(), String> {
    let Some(tree) = parse(pattern) else {
        return Ok(());
    };
    let contains = |is_found: fn(&Expr) -> bool| tree.has_descendant_or_self(is_found);
    let cause = if contains(is_merged_loop) {
        "a loop such as `(?:a+(?:-a+)?)+`; repeat a capturing group instead"
    } else if contains(|it| duplicates(it, |part| duplicates(part, |_| true))) {
        // Each level would triple the pattern, after its size was checked.
        "one sequence such as `a+-?a+` inside another"
    } else if contains(|it| matches!(it, Expr::Backref { .. }))
        && contains(|it| duplicates(it, |part| matches!(part, Expr::Group(_))))
    {
        // The later groups would be renumbered.
        "a back reference beside groups such as `(a)+-?(a)+`"
    } else {
        return Ok(());
    };
    Err(format!(
        "the key \"{pattern}\" of `patternProperties` is not supported if any key needs backtracking: it has {cause}"
    ))
}

/// What is left of nested repetitions, which the optimizer merges.
fn repeated(mut tree: &Expr) -> Option<&Expr> {
    let mut inner = None;
    while let Expr::Repeat { child, .. } = tree {
        (inner, tree) = (Some(&**child), child);
    }
    inner
}

/// Whether two trees are equal apart from their repetitions. The optimizer merges those before it compares.
fn is_alike(left: &Expr, right: &Expr) -> bool {
    let [left, right] = [left, right].map(|it| repeated(it).unwrap_or(it));
    match left.children_iter().count() {
        0 => left == right,
        count => {
            let mut pairs = left.children_iter().zip(right.children_iter());
            discriminant(left) == discriminant(right)
                && count == right.children_iter().count()
                && pairs.all(|(left, right)| is_alike(left, right))
        }
    }
}

/// Whether both repeat the same thing.
fn repeat_alike(left: &Expr, right: &Expr) -> bool {
    matches!((left, right), (Expr::Repeat { .. }, Expr::Repeat { .. })) && is_alike(left, right)
}

/// The repeated part of `x+ y? x+`.
fn around_optional(parts: &[Expr]) -> Option<&Expr> {
    let [left, middle @ Expr::Repeat { .. }, right] = parts else {
        return None;
    };
    repeated(left).filter(|_| is_optional(middle) && repeat_alike(left, right))
}

fn is_optional(tree: &Expr) -> bool {
    matches!(tree, Expr::Repeat { lo, child, .. } if *lo == 0 || is_optional(child))
}

fn is_unbounded(tree: &Expr) -> bool {
    matches!(tree, Expr::Repeat { hi, child, .. } if *hi == usize::MAX || is_unbounded(child))
}

/// `(?:x+(?:y x+)?)+` and `(?:x+ y? x*)+` become `x+(?:y x+)*` and `x+(?:y x*)*`, which match more.
fn is_merged_loop(tree: &Expr) -> bool {
    let Expr::Repeat { hi: usize::MAX, .. } = tree else {
        return false;
    };
    let mut body = repeated(tree);
    // `(x?)+` becomes `(x*)` first.
    while let Some(Expr::Group(group)) = body {
        body = repeated(group);
    }
    let Some(Expr::Concat(parts)) = body else {
        return false;
    };
    match &parts[..] {
        [first, ..] if is_optional(first) || !is_unbounded(first) => false,
        [first, tail @ Expr::Repeat { lo: 0, hi: 1, .. }]
            if let Some(Expr::Concat(tail)) = repeated(tail) =>
        {
            // The optimizer replaces `x+ y? x+` with one or two parts.
            let shrinks = tail.windows(3).any(|it| around_optional(it).is_some());
            (tail.len() == 2 || shrinks) && tail.last().is_some_and(|last| repeat_alike(first, last))
        }
        [.., last] => is_optional(last) && around_optional(parts).is_some(),
        [] => false,
    }
}

/// Whether `x` in some `x+ y? x+` has a certain part. The optimizer can write that `x` a third time.
fn duplicates(tree: &Expr, is_part: fn(&Expr) -> bool) -> bool {
    let Expr::Concat(parts) = tree else {
        return false;
    };
    let mut edges = parts.windows(3).filter_map(around_optional);
    edges.any(|it| it.has_descendant_or_self(is_part))
}
