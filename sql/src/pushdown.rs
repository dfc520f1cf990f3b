//! What a query's filters say of partitions, offsets and times, so that the rest of a topic is not read.

use datafusion::common::ScalarValue;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};

use crate::pipe::{Part, Span};

/// A part outside which no record passes all `filters`.
pub(crate) fn part_of(filters: &[Expr]) -> Part {
    let mut part = Part::default();
    for filter in filters {
        if let Some(mut named) = partitions(filter) {
            if let Some(before) = &part.partitions {
                named.retain(|partition| before.contains(partition));
            }
            part.partitions = Some(named);
        }
        match comparison(filter) {
            Some(("offset", operator, bound)) => narrow(&mut part.offsets, operator, bound),
            Some(("timestamp", operator, bound)) => narrow(&mut part.times, operator, bound),
            _ => {}
        }
    }
    part
}

/// `>` counts as `>=`: the filter itself drops the one record too many.
fn narrow(span: &mut Span, operator: Operator, bound: i64) {
    if matches!(operator, Operator::Eq | Operator::Gt | Operator::GtEq) {
        span.from = span.from.max(Some(bound));
    }
    if matches!(operator, Operator::Eq | Operator::Lt | Operator::LtEq) {
        span.to = Some(span.to.map_or(bound, |to| to.min(bound)));
    }
}

/// The only partitions that pass a filter, where it names them.
fn partitions(filter: &Expr) -> Option<Vec<i64>> {
    match filter {
        Expr::InList(list) if !list.negated && column(&list.expr) == Some("partition") => {
            list.list.iter().map(number).collect()
        }
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if *op == Operator::Or => {
            Some([partitions(left)?, partitions(right)?].concat())
        }
        _ => match comparison(filter)? {
            ("partition", Operator::Eq, partition) => Some(vec![partition]),
            _ => None,
        },
    }
}

/// A column against a number, the column on the left.
fn comparison(filter: &Expr) -> Option<(&str, Operator, i64)> {
    let Expr::BinaryExpr(BinaryExpr { left, op, right }) = filter else {
        return None;
    };
    match (column(left), column(right)) {
        (Some(name), None) => Some((name, *op, number(right)?)),
        (None, Some(name)) => Some((name, op.swap()?, number(left)?)),
        _ => None,
    }
}

/// A time that is widened to nanoseconds, as for a comparison with `now()`, keeps its order; other casts may not.
fn column(expr: &Expr) -> Option<&str> {
    use datafusion::arrow::datatypes::{DataType, TimeUnit};
    match expr {
        Expr::Column(column) => Some(column.name()),
        Expr::Cast(cast) => match cast.field.data_type() {
            DataType::Timestamp(TimeUnit::Nanosecond, _) => {
                column(&cast.expr).filter(|it| *it == "timestamp")
            }
            _ => None,
        },
        _ => None,
    }
}

/// Times in milliseconds, rounded down: records have whole ones, so that is right for both ends.
fn number(expr: &Expr) -> Option<i64> {
    match expr.as_literal()? {
        ScalarValue::Int32(number) => number.map(i64::from),
        ScalarValue::Int64(number) | ScalarValue::TimestampMillisecond(number, _) => *number,
        ScalarValue::TimestampNanosecond(nanoseconds, _) => nanoseconds.map(|it| it.div_euclid(1_000_000)),
        _ => None,
    }
}
