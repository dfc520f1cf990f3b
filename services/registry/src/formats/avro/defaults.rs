//! The defaults of fields under normalization. Java converts each to an object of its field's type, and prints that.

use super::print::Form;
use super::{Shape, Type};
use crate::formats::document::{Json, double};

/// Each member of a default is searched among the fields, so that of a wider record is left as written.
const FIELDS_MAX: usize = 1000;

/// The default of a field of the type `of` in a form; `None` if that form drops it.
pub(super) fn in_form(default: &Json, types: &[Type], of: usize, form: Form) -> Option<Json> {
    let real = || default.digits()?.parse::<f64>().ok();
    let nested = |value, of| in_form(value, types, of, form).unwrap_or_else(|| Json::clone(value));
    Some(match (&types[of].shape, default) {
        _ if matches!(form, Form::Written | Form::Sorted) => default.clone(),
        (Shape::Primitive("float"), Json::Number(_)) if form != Form::FormerNormal => {
            double((real()? as f32).to_string().parse().ok()?)
        }
        (Shape::Primitive("float" | "double"), Json::Number(_)) => double(real()?),
        _ if form == Form::FormerNormal => default.clone(),
        (Shape::Union(branches), _) if !branches.is_empty() => in_form(default, types, branches[0], form)?,
        (Shape::Array(of), Json::List(items)) => {
            Json::List(items.iter().map(|item| nested(item, *of)).collect())
        }
        (Shape::Map(of), Json::Object(_)) => default.map_members(|_, value| nested(value, *of)),
        (Shape::Record { fields, .. }, Json::Object(_)) if fields.len() <= FIELDS_MAX => {
            default.map_members(|name, value| match fields.iter().find(|it| it.name == name) {
                Some(field) => nested(value, field.of),
                None => value.clone(),
            })
        }
        (shape, _) if form == Form::Lossy && is_dropped(default, shape) => return None,
        _ => default.clone(),
    })
}

fn is_dropped(default: &Json, shape: &Shape) -> bool {
    match (default, shape.word()) {
        (Json::Number(digits), "int" | "long") => digits.contains('.'),
        (Json::Number(_), _) => true,
        (Json::Text(_), word) => !matches!(word, "string" | "bytes" | "enum" | "fixed" | "float" | "double"),
        _ => false,
    }
}
