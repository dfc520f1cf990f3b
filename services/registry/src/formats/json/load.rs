//! From JSON to the nodes that are compared, with a check of each keyword's form.
//!
//! Schemas wait in a list and each is loaded once, so `$ref`s can neither deepen nor multiply the work.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ptr;

use super::keywords::{PATTERN_BYTES_MAX, check_annotations, check_draft, check_patterns};
use super::places::{Draft, Place, Places};
use super::{Array, Combination, Kind, Limits, MAX_HOPS, Node, Number, Object, Rest, followed};
use crate::formats::Scrutiny;
use crate::formats::document::{Decimal, Json, Order, key, separate, shortened};

const TYPES: [&str; 7] = [
    "null", "boolean", "integer", "number", "string", "array", "object",
];

/// Without a `type`, these keywords tell which is meant.
const TELLING: [(&str, &[&str]); 4] = [
    (
        "array",
        &[
            "items",
            "prefixItems",
            "additionalItems",
            "unevaluatedItems",
            "minItems",
            "maxItems",
            "uniqueItems",
            "contains",
            "minContains",
            "maxContains",
        ],
    ),
    (
        "object",
        &[
            "properties",
            "required",
            "minProperties",
            "maxProperties",
            "dependencies",
            "dependentRequired",
            "dependentSchemas",
            "patternProperties",
            "additionalProperties",
            "unevaluatedProperties",
            "propertyNames",
        ],
    ),
    (
        "number",
        &[
            "minimum",
            "maximum",
            "exclusiveMinimum",
            "exclusiveMaximum",
            "multipleOf",
        ],
    ),
    ("string", &["minLength", "maxLength", "pattern", "format"]),
];

pub(super) fn nodes<'a>(
    root: &'a Json,
    places: &Places<'a>,
    scrutiny: Scrutiny,
) -> Result<Vec<Node>, String> {
    let mut loader = Loader {
        places,
        scrutiny,
        nodes: Vec::new(),
        numbers: HashMap::new(),
        waiting: Vec::new(),
        json: root,
        scope: 0,
        pattern_bytes_left: PATTERN_BYTES_MAX,
    };
    loader.number_of((root, 0));
    while let Some((number, place)) = loader.waiting.pop() {
        (loader.json, loader.scope) = place;
        let kind = loader
            .kind()
            .map_err(|why| format!("{why}, in {}", place.0.glimpse()))?;
        loader.nodes[number] = Node {
            has_default: place.0.get("default").is_some(),
            is_connect_bytes: place.0.get("connect.type").and_then(Json::text) == Some("bytes"),
            ..node(kind)
        };
    }
    let nodes = loader.nodes;
    let is_endless = |place| matches!(nodes[followed(&nodes, place)].kind, Kind::Ref(_));
    if scrutiny == Scrutiny::New && (0..nodes.len()).any(is_endless) {
        return Err(format!(
            "a $ref must resolve to a schema through at most {MAX_HOPS} other references"
        ));
    }
    Ok(nodes)
}

struct Loader<'a, 'b> {
    places: &'b Places<'a>,
    scrutiny: Scrutiny,
    nodes: Vec<Node>,
    numbers: HashMap<*const Json, usize>,
    waiting: Vec<(usize, Place<'a>)>,
    /// The schema that is being loaded.
    json: &'a Json,
    scope: usize,
    pattern_bytes_left: usize,
}

impl<'a> Loader<'a, '_> {
    fn number_of(&mut self, place: Place<'a>) -> usize {
        *self.numbers.entry(ptr::from_ref(place.0)).or_insert_with(|| {
            self.waiting.push((self.nodes.len(), place));
            self.nodes.push(Node::default());
            self.nodes.len() - 1
        })
    }

    fn part(&mut self, json: &'a Json) -> usize {
        self.number_of(self.places.of(json, self.scope))
    }

    fn combined(&mut self, combination: Combination, kinds: Vec<Kind>) -> Kind {
        let first = self.nodes.len();
        self.nodes.extend(kinds.into_iter().map(node));
        Kind::Combined(combination, (first..self.nodes.len()).collect())
    }

    fn draft(&self) -> Draft {
        self.places.scopes[self.scope].draft
    }

    /// The value of a keyword, unless the draft does not know it.
    fn get(&self, keyword: &str) -> Option<&'a Json> {
        let is_known = match keyword {
            "const" | "contains" | "propertyNames" | "if" | "then" | "else" => self.draft() != Draft::Four,
            "prefixItems"
            | "unevaluatedItems"
            | "unevaluatedProperties"
            | "minContains"
            | "maxContains"
            | "dependentRequired"
            | "dependentSchemas"
            | "$dynamicRef"
            | "$recursiveRef" => self.draft() == Draft::Modern,
            _ => true,
        };
        self.json.get(keyword).filter(|_| is_known)
    }

    /// A keyword has not the form it must have: in a stored schema it is then passed over.
    fn malformed(&self, keyword: &str, form: &str) -> Result<(), String> {
        if self.scrutiny == Scrutiny::New {
            Err(format!("{keyword:?} must be {form}"))
        } else {
            Ok(())
        }
    }

    fn read<T>(
        &self,
        keyword: &str,
        form: &str,
        read: fn(&'a Json) -> Option<T>,
    ) -> Result<Option<T>, String> {
        match self.get(keyword).map(read) {
            Some(None) => self.malformed(keyword, form).map(|()| None),
            value => Ok(value.flatten()),
        }
    }

    fn members(&self, keyword: &str) -> Result<Vec<(&'a str, &'a Json)>, String> {
        let read = |json: &'a Json| matches!(json, Json::Object(_)).then(|| json.members(Order::Written));
        Ok(self.read(keyword, "an object", read)?.unwrap_or_default())
    }

    fn kind(&mut self) -> Result<Kind, String> {
        match self.json {
            Json::Object(_) => {}
            Json::Bool(false) => return Ok(Kind::Nothing),
            Json::Bool(true) => return Ok(Kind::Anything),
            _ if self.scrutiny == Scrutiny::Stored && self.nodes.len() > 1 => return Ok(Kind::Anything),
            _ => return Err("a schema must be an object, true or false".to_owned()),
        }
        let mut kinds = Vec::new();
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            if let Some(reference) = self.read(keyword, "a string", Json::text)? {
                kinds.push(self.reference(reference)?);
            }
        }
        // Before 2019, what stands beside a `$ref` does not count.
        if kinds.is_empty() || self.draft() == Draft::Modern {
            self.applied(&mut kinds)?;
            self.typed(&mut kinds)?;
            self.check_new()?;
        }
        Ok(if kinds.len() > 1 {
            self.combined(Combination::All, kinds)
        } else {
            kinds.pop().unwrap_or_default()
        })
    }

    /// Checks what is not compared. References were checked when they were registered, perhaps less strictly.
    fn check_new(&mut self) -> Result<(), String> {
        let (Scrutiny::New, Some(document)) = (self.scrutiny, self.places.own_document(self.scope)) else {
            return Ok(());
        };
        check_annotations(self.json, self.draft())?;
        check_draft(self.json, self.draft(), document)?;
        check_patterns(self.json, &mut self.pattern_bytes_left)?;
        // Also the keywords of other types than its own, such as `"required": true` on a string.
        for (name, _) in TELLING {
            self.of_type(name)?;
        }
        if self.draft() == Draft::Modern {
            self.parts("$defs")?;
        }
        Ok(())
    }

    fn reference(&mut self, reference: &str) -> Result<Kind, String> {
        let is_a_draft = reference
            .split_once("://")
            .is_some_and(|(_, rest)| rest.starts_with("json-schema.org/"));
        match self.places.find(reference, self.scope) {
            Ok(place) => Ok(Kind::Ref(self.number_of(place))),
            Err(_) if is_a_draft || self.scrutiny == Scrutiny::Stored => {
                Ok(Kind::Elsewhere(reference.to_owned()))
            }
            Err(why) => Err(why),
        }
    }

    /// The keywords that hold for values of any type.
    fn applied(&mut self, kinds: &mut Vec<Kind>) -> Result<(), String> {
        let constant = self.get("const").map(std::slice::from_ref);
        for (keyword, values) in [
            ("enum", self.read("enum", "a list", Json::list)?),
            ("const", constant),
        ] {
            kinds.extend(values.map(|values| Kind::Values(keyword, values.iter().map(spelling).collect())));
        }
        for combination in [Combination::All, Combination::Any, Combination::One] {
            if let Some(parts) = self.read(combination.keyword(), "a list of schemas", Json::list)? {
                let mut seen = HashSet::new();
                let parts = parts
                    .iter()
                    .filter(|part| seen.insert(*part))
                    .map(|part| self.part(part));
                kinds.push(Kind::Combined(combination, parts.collect()));
            }
        }
        if let Some(negated) = self.get("not") {
            kinds.push(Kind::Not(self.part(negated)));
        }
        // They are not compared, but must be schemas.
        for keyword in ["if", "then", "else", "contains", "propertyNames"] {
            if let Some(part) = self.get(keyword) {
                self.part(part);
            }
        }
        kinds.extend(self.get("if").map(|_| Kind::Conditional));
        Ok(())
    }

    fn typed(&mut self, kinds: &mut Vec<Kind>) -> Result<(), String> {
        let read = |json: &'a Json| {
            let names = json.text().map(|name| vec![name]).or_else(|| json.texts())?;
            names
                .iter()
                .all(|name| TYPES.contains(name))
                .then(|| BTreeSet::from_iter(names))
        };
        let form = "null, boolean, integer, number, string, array or object, or a list of them";
        let Some(names) = self.read("type", form, read)? else {
            for (name, keywords) in TELLING {
                if keywords.iter().any(|keyword| self.get(keyword).is_some()) {
                    kinds.push(self.of_type(name)?);
                }
            }
            return Ok(());
        };
        let types = names
            .into_iter()
            .map(|name| self.of_type(name))
            .collect::<Result<Vec<_>, _>>()?;
        if types.len() == 1 {
            kinds.extend(types);
        } else {
            kinds.push(self.combined(Combination::Any, types));
        }
        Ok(())
    }

    fn of_type(&mut self, name: &str) -> Result<Kind, String> {
        Ok(match name {
            "null" => Kind::Null,
            "boolean" => Kind::Boolean,
            "string" => Kind::Text {
                limits: self.counts(&["maxLength", "minLength"])?,
                pattern: self.read("pattern", "a string", Json::text)?.map(str::to_owned),
            },
            "array" => Kind::Array(Box::new(self.array()?)),
            "object" => Kind::Object(Box::new(self.object()?)),
            _ => Kind::Number(Box::new(self.number(name == "integer")?)),
        })
    }

    fn counts(&self, keywords: &[&'static str]) -> Result<Limits, String> {
        let read = |json| real(json).filter(|count| *count >= 0.0 && count.fract() == 0.0);
        let mut limits = Vec::new();
        for keyword in keywords {
            limits.extend(
                self.read(keyword, "a non-negative integer", read)?
                    .map(|count| (*keyword, count)),
            );
        }
        Ok(limits)
    }

    fn number(&self, is_integer: bool) -> Result<Number, String> {
        let mut limits = Vec::new();
        for (inclusive, exclusive) in [("maximum", "exclusiveMaximum"), ("minimum", "exclusiveMinimum")] {
            let limit = self.read(inclusive, "a number", real)?;
            limits.extend(limit.map(|limit| (inclusive, limit)));
            let strict = match self.get(exclusive) {
                // As draft 4 says it.
                Some(Json::Bool(is_strict)) if self.draft() == Draft::Four => limit.filter(|_| *is_strict),
                _ => self.read(exclusive, "a number", real)?,
            };
            limits.extend(strict.map(|limit| (exclusive, limit)));
        }
        let read = |json: &'a Json| json.digits().filter(|_| real(json) > Some(0.0));
        let multiple_of = self.read("multipleOf", "a number above 0", read)?;
        Ok(Number {
            is_integer,
            limits,
            multiple_of: multiple_of.map(|digits| Decimal::new(digits).reduced()),
        })
    }

    fn rest(&mut self, keyword: &str) -> Rest {
        match self.get(keyword) {
            None | Some(Json::Bool(true)) => Rest::Open,
            Some(Json::Bool(false)) => Rest::Closed,
            Some(schema) => Rest::Only(self.part(schema)),
        }
    }

    fn array(&mut self) -> Result<Array, String> {
        let prefix = self.read("prefixItems", "a list of schemas", Json::list)?;
        let (items, tuple, additional) = match (prefix, self.get("items")) {
            (Some(tuple), _) => (None, tuple, self.rest("items")),
            (None, Some(Json::List(tuple))) => (None, &tuple[..], self.rest("additionalItems")),
            (None, items) => (items, &[][..], self.rest("additionalItems")),
        };
        let flag = |json: &Json| {
            if let Json::Bool(flag) = json {
                Some(*flag)
            } else {
                None
            }
        };
        Ok(Array {
            items: items.map(|items| self.part(items)),
            tuple: tuple.iter().map(|item| self.part(item)).collect(),
            additional,
            unevaluated: self.rest("unevaluatedItems"),
            is_unique: self.read("uniqueItems", "true or false", flag)?.unwrap_or(false),
            limits: self.counts(&["maxItems", "minItems", "maxContains", "minContains"])?,
        })
    }

    fn parts(&mut self, keyword: &str) -> Result<Vec<(String, usize)>, String> {
        Ok(self
            .members(keyword)?
            .into_iter()
            .map(|(name, part)| (name.to_owned(), self.part(part)))
            .collect())
    }

    fn object(&mut self) -> Result<Object, String> {
        let names = |json: &Json| {
            Some(
                json.texts()?
                    .into_iter()
                    .map(str::to_owned)
                    .collect::<BTreeSet<_>>(),
            )
        };
        let (mut dependent_names, mut dependent_schemas) = (BTreeMap::new(), BTreeMap::new());
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, dependent) in self.members(keyword)? {
                if let Some(names) = names(dependent) {
                    dependent_names.insert(name.to_owned(), names);
                } else if keyword == "dependentRequired" {
                    self.malformed(&shortened(name), "a list of names")?;
                } else {
                    dependent_schemas.insert(name.to_owned(), self.part(dependent));
                }
            }
        }
        Ok(Object {
            properties: self.parts("properties")?.into_iter().collect(),
            patterns: self.parts("patternProperties")?,
            required: self
                .read("required", "a list of names", names)?
                .unwrap_or_default(),
            additional: self.rest("additionalProperties"),
            unevaluated: self.rest("unevaluatedProperties"),
            dependent_names,
            dependent_schemas,
            limits: self.counts(&["maxProperties", "minProperties"])?,
        })
    }
}

fn real(json: &Json) -> Option<f64> {
    json.digits()?.parse().ok()
}

fn node(kind: Kind) -> Node {
    let of_text = |text: &String| 4 + text.len() / 16;
    let weight = match &kind {
        Kind::Text {
            pattern: Some(text), ..
        }
        | Kind::Elsewhere(text) => of_text(text),
        Kind::Values(_, values) => values.iter().map(of_text).sum(),
        Kind::Combined(_, parts) => parts.len(),
        Kind::Array(array) => array.tuple.len(),
        Kind::Object(object) => {
            let dependent = object
                .dependent_names
                .iter()
                .flat_map(|(name, names)| names.iter().chain([name]));
            let names = object
                .properties
                .keys()
                .chain(&object.required)
                .chain(object.dependent_schemas.keys());
            names.chain(dependent).map(of_text).sum()
        }
        _ => 0,
    };
    Node {
        kind,
        weight,
        ..Node::default()
    }
}

/// A text that two values share if they are equal, as 1 and 1.0 are.
fn spelling(value: &Json) -> String {
    fn spell(value: &Json, out: &mut String) {
        match value {
            Json::Number(number) => {
                let Decimal { digits, exponent } = Decimal::new(number).reduced();
                out.push_str(&format!(
                    "{}{digits}e{exponent}",
                    if number.starts_with('-') { "-" } else { "" }
                ));
            }
            Json::List(list) => {
                out.push('[');
                for item in list {
                    separate(out);
                    spell(item, out);
                }
                out.push(']');
            }
            Json::Object(_) => {
                out.push('{');
                for (name, member) in value.members(Order::Sorted) {
                    key(name, out);
                    spell(member, out);
                }
                out.push('}');
            }
            _ => value.write(Order::Sorted, out),
        }
    }
    let mut out = String::new();
    spell(value, &mut out);
    out
}
