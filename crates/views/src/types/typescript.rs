//! Holds `console/src/api/views.ts` to these types. `UPDATE=1` writes it.

use std::collections::BTreeMap;

use ts_rs::{Config, TS, TypeVisitor};

use super::*;

struct Declarations(Config, BTreeMap<String, String>);

impl TypeVisitor for Declarations {
    fn visit<T: TS + 'static + ?Sized>(&mut self) {
        if T::output_path().is_none() || self.1.contains_key(&T::ident(&self.0)) {
            return;
        }
        let text = format!("{}export {}\n", T::docs().unwrap_or_default(), T::decl(&self.0));
        let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
        self.1.insert(T::ident(&self.0), lines.join("\n"));
        T::visit_dependencies(self);
    }
}

#[test]
fn the_front_end_has_the_same_types() {
    let mut all = Declarations(Config::new().with_large_int("number"), BTreeMap::new());
    <(
        TopicNames,
        Names,
        TopicRow,
        TopicPage,
        Readers,
        TopicUse,
        Setting,
        Group,
        Transactions,
    )>::visit_generics(&mut all);
    <(
        Credential,
        Quota,
        Overview,
        ClusterPage,
        NodeReport,
        History,
        Plan,
        Applied,
    )>::visit_generics(&mut all);
    <(ClusterActivity, BrokerPage, ReplicaMap, Flows)>::visit_generics(&mut all);
    let versions = BTreeMap::from_iter(model::METADATA_VERSIONS.iter().copied());
    let versions = format!("export const METADATA_VERSIONS: Record<number, string> = {versions:?};");
    all.1.insert("METADATA_VERSIONS".to_owned(), versions);
    let text = format!(
        "// Generated from crates/views by `UPDATE=1 cargo test -p gracchus-views --lib`. Times are milliseconds since 1970.\n\n{}\n",
        Vec::from_iter(all.1.into_values()).join("\n\n")
    );
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../console/src/api/views.ts");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == text,
        "views.ts is out of date; UPDATE=1 writes it"
    );
}
