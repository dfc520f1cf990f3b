//! JSON Schema, drafts 4 to 2020-12, in the terms in which Confluent's registry compares it.
//!
//! A schema that says several things at once (a type and an `enum`, say) is the `allOf` of them, and
//! a list of types is their `anyOf`. `format`, `contains`, `propertyNames` and what `if` asks are not
//! compared, as they are not there. A `$ref` is looked up in the schema and its references alone.

mod compare;
mod containers;
mod keywords;
mod load;
mod places;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use schemas::dynamic::Resolved;

use super::Scrutiny;
use super::document::{self, Decimal, Dialect, Json, Order};

/// So many `$ref`s may lead from one to the next.
const MAX_HOPS: usize = 32;

/// A valid schema. Nodes refer to each other by their place in `nodes`; the first is the root.
pub(super) struct Schema {
    document: Json,
    nodes: Vec<Node>,
}

#[derive(Default)]
struct Node {
    kind: Kind,
    has_default: bool,
    /// Kafka Connect has written its bytes as several types.
    is_connect_bytes: bool,
    /// The work of looking at it, without the nodes in it.
    weight: usize,
}

#[derive(Default)]
enum Kind {
    #[default]
    Anything,
    Nothing,
    Null,
    Boolean,
    Number(Box<Number>),
    Text {
        limits: Limits,
        pattern: Option<String>,
    },
    /// The values of `enum` or `const`, each in the one spelling that equal values have.
    Values(&'static str, BTreeSet<String>),
    Object(Box<Object>),
    Array(Box<Array>),
    Not(usize),
    Combined(Combination, Vec<usize>),
    Conditional,
    Ref(usize),
    /// A `$ref` of a stored schema that leads to no place that we know.
    Elsewhere(String),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Combination {
    All,
    Any,
    One,
}

/// Keywords such as `maxLength` with their values.
type Limits = Vec<(&'static str, f64)>;

struct Number {
    is_integer: bool,
    limits: Limits,
    multiple_of: Option<Decimal>,
}

/// What is allowed beside the properties or items that are named.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rest {
    Open,
    Closed,
    Only(usize),
}

struct Object {
    properties: BTreeMap<String, usize>,
    patterns: Vec<(String, usize)>,
    required: BTreeSet<String>,
    additional: Rest,
    unevaluated: Rest,
    dependent_names: BTreeMap<String, BTreeSet<String>>,
    dependent_schemas: BTreeMap<String, usize>,
    limits: Limits,
}

struct Array {
    /// The schema of all items, if it is no tuple.
    items: Option<usize>,
    tuple: Vec<usize>,
    additional: Rest,
    unevaluated: Rest,
    is_unique: bool,
    limits: Limits,
}

impl Combination {
    fn keyword(self) -> &'static str {
        match self {
            Self::All => "allOf",
            Self::Any => "anyOf",
            Self::One => "oneOf",
        }
    }
}

/// Where the `$ref`s from a node end; at a `$ref` if they do not.
fn followed(nodes: &[Node], mut place: usize) -> usize {
    for _ in 0..MAX_HOPS {
        let Kind::Ref(target) = nodes[place].kind else {
            break;
        };
        place = target;
    }
    place
}

impl Schema {
    pub(super) fn new(resolved: &Resolved, scrutiny: Scrutiny) -> Result<Self, String> {
        let (imports, document) = document::read(resolved, Dialect::JsonSchema)?;
        let names = resolved.imports.iter().map(|(name, _)| name.as_str());
        let places = places::Places::new(&document, &names.zip(&imports).collect::<Vec<_>>())?;
        let nodes = load::nodes(&document, &places, scrutiny)?;
        Ok(Self { document, nodes })
    }

    pub(super) fn canonical(&self) -> String {
        self.document.compact(Order::Written)
    }

    pub(super) fn normalized(&self) -> String {
        self.document.compact(Order::Sorted)
    }

    pub(super) fn cannot_read(&self, writer: &Self) -> Vec<String> {
        compare::faults(&self.nodes, &writer.nodes)
    }
}
