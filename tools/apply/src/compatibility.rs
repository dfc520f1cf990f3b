//! What a compatibility level demands of a new version.

use anyhow::Result;
use gracchus_commands::schema::source::{self, name_of};
use registry::formats::Parsed;
use schemas::{Compatibility, Reference, Registry, Schema};

/// With how many earlier versions it is compared.
pub(crate) fn depth(level: Compatibility) -> usize {
    if name_of(level).ends_with("TRANSITIVE") {
        usize::MAX
    } else {
        1
    }
}

pub(crate) fn conflicts(level: Compatibility, new: &Parsed, old: &Parsed) -> Vec<String> {
    match level {
        Compatibility::None => Vec::new(),
        Compatibility::Backward | Compatibility::BackwardTransitive => new.cannot_read(old),
        Compatibility::Forward | Compatibility::ForwardTransitive => old.cannot_read(new),
        Compatibility::Full | Compatibility::FullTransitive => {
            [new.cannot_read(old), old.cannot_read(new)].concat()
        }
    }
}

/// Whether these versions could be registered in turn. They may have been under another level.
pub(crate) async fn admits(registry: &Registry, level: Compatibility, versions: &[Schema]) -> Result<bool> {
    let mut earlier = Vec::new();
    for schema in versions {
        let resolved = source::resolve(schema, async |it: &Reference| {
            source::referenced(registry, it).await
        })
        .await?;
        let Ok(new) = Parsed::stored(&resolved) else {
            continue;
        };
        if earlier
            .iter()
            .rev()
            .take(depth(level))
            .any(|old| !conflicts(level, &new, old).is_empty())
        {
            return Ok(false);
        }
        earlier.push(new);
    }
    Ok(true)
}
