//! Walks an expression for one record, and counts: every node, and all that is copied, compared or searched, is paid for
//! from a budget, which so bounds time and memory alike.
//!
//! All values are JSON. Times and durations are milliseconds, bytes that are no text are their hex digits.

use std::borrow::Cow;

use cel::common::ast::{CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators};
use serde_json::{Map, Value};

use super::functions;
use super::program::{Program, TYPES};
use crate::messages::record::{Part, Record, hex, weight};

/// The steps for any record, those for each of its bytes, and the most.
const STEPS: usize = 200_000;
const STEPS_A_BYTE: usize = 64;
const STEPS_MOST: usize = 32_000_000;
/// What a node costs beside a byte.
const NODE: usize = 8;

/// Why an expression has no value.
#[derive(Clone, Debug)]
pub(super) enum Failure {
    /// Ends everything; any other failure may be outweighed by the other side of `&&` and `||`.
    TooCostly,
    Because(String),
}

pub(super) type Outcome<'a> = Result<Cow<'a, Value>, Failure>;

pub(super) fn because<T>(reason: impl Into<String>) -> Result<T, Failure> {
    Err(Failure::Because(reason.into()))
}

/// The steps that are left.
pub(super) struct Budget(usize);

impl Budget {
    pub(super) fn pay(&mut self, steps: usize) -> Result<(), Failure> {
        let left = self.0.checked_sub(steps);
        self.0 = left.unwrap_or(0);
        left.map(|_| ()).ok_or(Failure::TooCostly)
    }

    fn own(&mut self, value: Cow<'_, Value>) -> Result<Value, Failure> {
        if let Cow::Borrowed(value) = value {
            self.pay(weight(value))?;
        }
        Ok(value.into_owned())
    }
}

pub(super) fn passes(program: &Program, record: &Record) -> Result<bool, String> {
    let steps = STEPS.saturating_add(record.text_size().saturating_mul(STEPS_A_BYTE));
    let mut evaluation = Evaluation {
        program,
        record,
        budget: Budget(steps.min(STEPS_MOST)),
        bound: Vec::new(),
    };
    evaluation.truth(&program.tree).map_err(|failure| match failure {
        Failure::TooCostly => "the filter takes too many steps; simplify it".to_owned(),
        Failure::Because(reason) => reason,
    })
}

struct Evaluation<'a> {
    program: &'a Program,
    record: &'a Record,
    budget: Budget,
    /// The variables of comprehensions, the innermost last.
    bound: Vec<(&'a str, Outcome<'a>)>,
}

impl<'a> Evaluation<'a> {
    fn truth(&mut self, node: &'a IdedExpr) -> Result<bool, Failure> {
        match &*self.value(node)? {
            Value::Bool(truth) => Ok(*truth),
            other => because(format!("expected bool, got {}", functions::kind(other))),
        }
    }

    fn owned(&mut self, node: &'a IdedExpr) -> Result<Value, Failure> {
        let value = self.value(node)?;
        self.budget.own(value)
    }

    fn value(&mut self, node: &'a IdedExpr) -> Outcome<'a> {
        self.budget.pay(NODE)?;
        let value = match &node.expr {
            Expr::Ident(name) => return self.variable(name),
            Expr::Call(call) => return self.call(call),
            Expr::Comprehension(it) => return self.comprehension(it),
            Expr::Select(select) => {
                let holder = self.value(&select.operand)?;
                self.budget.pay(select.field.len())?;
                if !select.test {
                    return field(holder, &select.field);
                }
                Value::Bool(holder.get(&select.field).is_some())
            }
            Expr::Literal(written) => {
                let value = literal(written);
                self.budget.pay(weight(&value))?;
                value
            }
            Expr::List(list) => list
                .elements
                .iter()
                .map(|it| self.owned(it))
                .collect::<Result<_, _>>()?,
            Expr::Map(map) => {
                let mut fields = Map::new();
                for entry in &map.entries {
                    if let EntryExpr::MapEntry(entry) = &entry.expr {
                        self.budget.pay(512)?;
                        let name = functions::name_of(&self.owned(&entry.key)?)?.into_owned();
                        fields.insert(name, self.owned(&entry.value)?);
                    }
                }
                Value::Object(fields)
            }
            Expr::Struct(_) | Expr::Unspecified => Value::Null,
        };
        Ok(Cow::Owned(value))
    }

    fn variable(&mut self, name: &str) -> Outcome<'a> {
        if let Some((_, held)) = self.bound.iter_mut().rev().find(|(it, _)| *it == name) {
            if let Ok(Cow::Owned(value)) = held {
                // The list that `map` and `filter` gather is read once a step; to copy it would take its square.
                if name.starts_with('@') && value.is_array() {
                    return Ok(Cow::Owned(value.take()));
                }
                self.budget.pay(weight(value))?;
            }
            return held.clone();
        }
        let record = self.record;
        let text = |part: &Option<Part>| part.as_ref().map_or(Value::Null, |it| it.text.as_str().into());
        let value = match name {
            "key" | "value" => {
                let part = if name == "key" { &record.key } else { &record.value };
                match part.as_ref().and_then(|it| it.fields.as_ref()) {
                    Some(fields) => return Ok(Cow::Borrowed(fields)),
                    None => text(part),
                }
            }
            "headers" => record
                .headers
                .iter()
                .map(|it| (it.name.clone(), text(&it.value)))
                .collect(),
            "partition" => record.partition.into(),
            "offset" => record.offset.into(),
            "timestamp" => record.timestamp.into(),
            "now" => jiff::Timestamp::now().as_millisecond().into(),
            _ if TYPES.contains(&name) => name.into(),
            _ => return because(format!("unknown variable `{name}`")),
        };
        // Headers of one name are one field, but all were copied.
        self.budget.pay(
            weight(&value)
                + if name == "headers" {
                    record.header_size()
                } else {
                    0
                },
        )?;
        Ok(Cow::Owned(value))
    }

    fn call(&mut self, call: &'a CallExpr) -> Outcome<'a> {
        let truth = |it: bool| Cow::Owned(Value::Bool(it));
        match (call.func_name.as_str(), call.args.as_slice()) {
            (operators::LOGICAL_AND, [left, right]) => self.either(false, left, right).map(truth),
            (operators::LOGICAL_OR, [left, right]) => self.either(true, left, right).map(truth),
            (operators::LOGICAL_NOT, [it]) => self.truth(it).map(|it| truth(!it)),
            (operators::NOT_STRICTLY_FALSE, [it]) => match self.truth(it) {
                Err(Failure::Because(_)) => Ok(truth(true)),
                outcome => outcome.map(truth),
            },
            (operators::CONDITIONAL, [condition, then, otherwise]) => {
                let chosen = if self.truth(condition)? { then } else { otherwise };
                self.value(chosen)
            }
            (operators::INDEX, [holder, index]) => {
                let (holder, index) = (self.value(holder)?, self.value(index)?);
                self.budget.pay(weight(&index))?;
                match (holder, index.as_u64().and_then(|it| usize::try_from(it).ok())) {
                    (holder, Some(at)) if holder.is_array() => match holder {
                        Cow::Borrowed(list) => list.get(at).map(Cow::Borrowed),
                        Cow::Owned(mut list) => list.get_mut(at).map(|it| Cow::Owned(it.take())),
                    }
                    .map_or_else(|| because(format!("list index {at} is out of range")), Ok),
                    (holder, _) => field(holder, &functions::name_of(&index)?),
                }
            }
            (operators::ADD, [left, right]) => {
                let (left, right) = (self.owned(left)?, self.owned(right)?);
                self.budget.pay(weight(&right))?;
                functions::add(left, right).map(Cow::Owned)
            }
            (name, _) => {
                let nodes = call.target.as_deref().into_iter().chain(&call.args);
                let values = nodes.map(|it| self.value(it)).collect::<Result<Vec<_>, _>>()?;
                let values: Vec<&Value> = values.iter().map(|it| &**it).collect();
                functions::call(self.program, name, &values, &mut self.budget).map(Cow::Owned)
            }
        }
    }

    /// `||` where `true` decides, `&&` where `false` does: whichever side has it, even if the other fails.
    fn either(&mut self, deciding: bool, left: &'a IdedExpr, right: &'a IdedExpr) -> Result<bool, Failure> {
        match self.truth(left) {
            Ok(truth) if truth == deciding => Ok(deciding),
            Err(Failure::TooCostly) => Err(Failure::TooCostly),
            left => match self.truth(right) {
                Ok(truth) if truth != deciding => left,
                right => right,
            },
        }
    }

    fn comprehension(&mut self, it: &'a ComprehensionExpr) -> Outcome<'a> {
        let items: Vec<Cow<'a, Value>> = match self.value(&it.iter_range)? {
            Cow::Borrowed(Value::Array(items)) => items.iter().map(Cow::Borrowed).collect(),
            Cow::Owned(Value::Array(items)) => items.into_iter().map(Cow::Owned).collect(),
            other => match &*other {
                Value::Object(fields) => {
                    self.budget.pay(fields.keys().map(|name| name.len() + 32).sum())?;
                    fields
                        .keys()
                        .map(|name| Cow::Owned(name.as_str().into()))
                        .collect()
                }
                other => {
                    return because(format!("expected list or map, got {}", functions::kind(other)));
                }
            },
        };
        self.budget.pay(items.len())?;
        let (outer, first) = (self.bound.len(), self.value(&it.accu_init));
        self.bound.push((&it.accu_var, first));
        for item in items {
            if !matches!(self.truth(&it.loop_cond), Ok(true)) {
                break;
            }
            self.bound.push((&it.iter_var, Ok(item)));
            let next = self.value(&it.loop_step);
            self.bound.truncate(outer);
            self.bound.push((&it.accu_var, next));
        }
        // A budget that has run out stays so: the result fails then.
        let result = self.value(&it.result);
        self.bound.truncate(outer);
        result
    }
}

fn field<'a>(holder: Cow<'a, Value>, name: &str) -> Outcome<'a> {
    let found = match holder {
        Cow::Borrowed(holder) => holder.get(name).map(Cow::Borrowed),
        Cow::Owned(mut holder) => holder.get_mut(name).map(|it| Cow::Owned(it.take())),
    };
    found.map_or_else(|| because(format!("no such field `{name:.60}`")), Ok)
}

fn literal(written: &LiteralValue) -> Value {
    match written {
        LiteralValue::Boolean(it) => (*it.inner()).into(),
        LiteralValue::Bytes(it) => {
            str::from_utf8(it.inner()).map_or_else(|_| hex(it.inner()).into(), Value::from)
        }
        LiteralValue::Double(it) => (*it.inner()).into(),
        LiteralValue::Int(it) => (*it.inner()).into(),
        LiteralValue::Null => Value::Null,
        LiteralValue::String(it) => it.inner().into(),
        LiteralValue::UInt(it) => (*it.inner()).into(),
    }
}
