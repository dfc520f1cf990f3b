//! Where a `$ref` leads: ids, anchors, pointers and the names of references. Nothing is fetched.

use std::collections::HashMap;
use std::ptr;

use percent_encoding::percent_decode_str;

use crate::formats::document::{Json, Order, shortened};

const MAX_URL: usize = 2048;
const MAX_NAMED: usize = 10_000;

/// The keywords under which names of the author's choice stand, each with a schema.
const BY_NAME: [&str; 6] = [
    "properties",
    "patternProperties",
    "definitions",
    "$defs",
    "dependencies",
    "dependentSchemas",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Draft {
    Four,
    /// Also draft 6, and a schema that names no draft.
    Seven,
    /// 2019-09 and 2020-12.
    Modern,
}

/// A document, or a part of one that has an id.
pub(super) struct Scope<'a> {
    url: String,
    root: &'a Json,
    /// The scope of the whole document.
    top: usize,
    pub(super) draft: Draft,
}

/// A schema, and the number of the scope that it lies in.
pub(super) type Place<'a> = (&'a Json, usize);

#[derive(Default)]
pub(super) struct Places<'a> {
    pub(super) scopes: Vec<Scope<'a>>,
    by_root: HashMap<*const Json, usize>,
    by_url: HashMap<String, usize>,
    anchors: HashMap<(usize, String), &'a Json>,
}

impl<'a> Places<'a> {
    /// The scope of `own` is the first.
    pub(super) fn new(own: &'a Json, imports: &[(&str, &'a Json)]) -> Result<Self, String> {
        let mut places = Self::default();
        places.document(own, "", Draft::Seven)?;
        let (base, draft) = (places.scopes[0].url.clone(), places.scopes[0].draft);
        for (name, import) in imports {
            let url = joined(&base, name);
            let scope = places.document(import, &url, draft)?;
            places.by_url.extend([(url, scope), ((*name).to_owned(), scope)]);
        }
        Ok(places)
    }

    fn document(&mut self, root: &'a Json, url: &str, draft: Draft) -> Result<usize, String> {
        let draft = match root.get("$schema").and_then(Json::text) {
            Some(url) if url.contains("/draft-04/") => Draft::Four,
            Some(url) if url.contains("/2019-09/") || url.contains("/2020-12/") => Draft::Modern,
            Some(_) => Draft::Seven,
            None => draft,
        };
        let scope = self.open(Scope {
            url: joined(url, id(root, draft).0),
            root,
            top: self.scopes.len(),
            draft,
        })?;
        self.search(root, scope)?;
        Ok(scope)
    }

    fn open(&mut self, new: Scope<'a>) -> Result<usize, String> {
        if new.url.len() > MAX_URL || self.scopes.len() >= MAX_NAMED {
            return Err(format!(
                "the schema exceeds the limit of {MAX_NAMED} ids or {MAX_URL} bytes per id"
            ));
        }
        let scope = self.scopes.len();
        self.by_root.insert(ptr::from_ref(new.root), scope);
        self.by_url.entry(new.url.clone()).or_insert(scope);
        self.scopes.push(new);
        Ok(scope)
    }

    /// Finds the ids and anchors in a schema.
    fn search(&mut self, json: &'a Json, mut scope: usize) -> Result<(), String> {
        if let Json::List(list) = json {
            return list.iter().try_for_each(|part| self.search(part, scope));
        }
        let Scope {
            url,
            root,
            top,
            draft,
        } = &self.scopes[scope];
        let (address, fragment) = id(json, *draft);
        if !address.is_empty() && !ptr::eq(json, *root) {
            scope = self.open(Scope {
                url: joined(url, address),
                root: json,
                top: *top,
                draft: *draft,
            })?;
        }
        let anchors = ["$anchor", "$dynamicAnchor"]
            .into_iter()
            .filter_map(|key| json.get(key)?.text());
        for anchor in anchors.chain([fragment]).filter(|anchor| !anchor.is_empty()) {
            self.anchors.insert((scope, anchor.to_owned()), json);
        }
        for (key, value) in json.members(Order::Sorted) {
            if BY_NAME.contains(&key) {
                value
                    .members(Order::Sorted)
                    .into_iter()
                    .try_for_each(|(_, part)| self.search(part, scope))?;
            } else if !["enum", "const", "default", "examples"].contains(&key) {
                self.search(value, scope)?;
            }
        }
        Ok(())
    }

    /// The schema's own document, unless the scope lies in a reference.
    pub(super) fn own_document(&self, scope: usize) -> Option<&'a Json> {
        (self.scopes[scope].top == 0).then(|| self.scopes[0].root)
    }

    /// The place of a part of a schema of the scope `outer`.
    pub(super) fn of(&self, json: &'a Json, outer: usize) -> Place<'a> {
        (
            json,
            self.by_root.get(&ptr::from_ref(json)).copied().unwrap_or(outer),
        )
    }

    /// Where a `$ref` leads that stands in the scope `from`.
    pub(super) fn find(&self, reference: &str, from: usize) -> Result<Place<'a>, String> {
        let (address, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        let found = if address.is_empty() {
            // Generators give ids to parts and still point from the top of the document.
            self.within(from, &fragment)
                .or_else(|| self.within(self.scopes[from].top, &fragment))
        } else {
            let url = joined(&self.scopes[from].url, address);
            let scope = self.by_url.get(&url).or_else(|| self.by_url.get(address));
            scope.and_then(|scope| self.within(*scope, &fragment))
        };
        found.ok_or_else(|| {
            let reference = shortened(reference);
            format!(
                "cannot resolve $ref {reference:?}: remote schemas are not fetched, so add it to the \
                 references"
            )
        })
    }

    fn within(&self, scope: usize, fragment: &str) -> Option<Place<'a>> {
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return self
                .anchors
                .get(&(scope, fragment.to_owned()))
                .map(|json| (*json, scope));
        }
        fragment
            .split('/')
            .skip(1)
            .try_fold((self.scopes[scope].root, scope), |(json, scope), step| {
                let part = match json {
                    Json::List(list) => list.get(step.parse::<usize>().ok()?),
                    _ => json.get(&step.replace("~1", "/").replace("~0", "~")),
                };
                Some(self.of(part?, scope))
            })
    }
}

/// A schema's id before and after the `#`.
fn id(json: &Json, draft: Draft) -> (&str, &str) {
    let id = json
        .get(if draft == Draft::Four { "id" } else { "$id" })
        .and_then(Json::text)
        .unwrap_or_default();
    id.split_once('#').unwrap_or((id, ""))
}

/// What `address` means in a document at `base`, by RFC 3986.
fn joined(base: &str, address: &str) -> String {
    if address.is_empty() {
        return base.to_owned();
    }
    if address.split('/').next().is_some_and(|first| first.contains(':')) {
        return address.to_owned();
    }
    let host = base.find("://").map(|colon| colon + 3);
    if let (Some(host), Some(rest)) = (host, address.strip_prefix("//")) {
        return format!("{}{rest}", &base[..host]);
    }
    let path = host.map_or(0, |host| {
        base[host..].find('/').map_or(base.len(), |slash| host + slash)
    });
    let (origin, path) = base.split_at(path);
    let mut steps: Vec<_> = if address.starts_with('/') {
        Vec::new()
    } else {
        path.split('/').collect()
    };
    steps.pop();
    for step in address.split('/') {
        match step {
            "." => {}
            ".." if steps.last().is_some_and(|last| !["", ".."].contains(last)) => drop(steps.pop()),
            _ => steps.push(step),
        }
    }
    let path = steps.join("/");
    let slash = if origin.is_empty() || path.starts_with('/') {
        ""
    } else {
        "/"
    };
    format!("{origin}{slash}{path}")
}
