//! The keys by which a schema is found among stored ones.
//!
//! As in Confluent's registry, the order of fields and the spelling of type names count, so a normalized schema does not
//! find a version that was stored without normalization. How a registry has spelled the values of options does not count.

use super::options::{self, Setting, Unknown};
use super::print::{self, Spelling};
use super::values::Literal;
use super::{Schema, Source, lossy, normal};
use crate::formats::Normalize;

/// The options within `descriptor.proto` that each version of a Protobuf library reads differently.
const VERSIONED: [&str; 2] = ["edition_defaults", "feature_support"];

impl Schema {
    pub(in crate::formats) fn wanted_keys(&self, normalize: Normalize) -> Vec<String> {
        let mut keys = Vec::new();
        if normalize == Normalize::Yes {
            let forms = [Ok(self.normalized()), self.former_normal_text()];
            let forms: Vec<_> = forms
                .into_iter()
                .filter_map(|text| self.with_text(text.ok()?).ok())
                .collect();
            keys.extend(forms.iter().map(Schema::canonical));
            keys.extend(forms.iter().filter_map(|form| self.loose_key(form, normalize)));
        } else {
            keys.extend(self.keys_of(self, normalize));
        }
        if let Ok(lossy) = self.lossy(normalize) {
            keys.extend(self.keys_of(&lossy, normalize));
        }
        keys
    }

    pub(in crate::formats) fn keys_of(&self, stored: &Schema, normalize: Normalize) -> Vec<String> {
        [stored.canonical()]
            .into_iter()
            .chain(self.loose_key(stored, normalize))
            .collect()
    }

    /// `None` if the client has spelled the options of this schema, and no registry.
    fn loose_key(&self, stored: &Schema, normalize: Normalize) -> Option<String> {
        if normalize == Normalize::No && matches!(self.source, Source::Text(_)) {
            return None;
        }
        // Confluent's normal form may drop the brackets of an extension, and leave its name unresolved.
        let simple_name = |name: &str| {
            name.trim_matches(['[', ']'])
                .rsplit('.')
                .next()
                .map(str::to_owned)
        };
        let file = options::rewritten(&stored.file.written, |mut all, _| {
            all.retain(|it| it.name[0].is_extension || !VERSIONED.contains(&it.head()));
            if normalize == Normalize::No {
                all.sort_by(|a, b| a.head().cmp(b.head()));
            }
            for Setting { value, .. } in &mut all {
                normal::normalize(value, &simple_name);
                sort_maps(value);
            }
            all
        });
        Some(format!(
            "// loose\n{}",
            print::file(&file.ok()?, Spelling::Key).ok()?
        ))
    }

    /// Version 0.1 merged the parts of an option by their types, as Confluent's registry does after 8.3.
    fn former_normal_text(&self) -> Result<String, String> {
        let descriptor = self.descriptor(&self.file.qualified(), Unknown::Kept)?;
        print::file(&options::spelled(descriptor)?, Spelling::FormerNormal)
    }

    fn lossy(&self, normalize: Normalize) -> Result<Schema, String> {
        let schema = self.with_text(match &self.source {
            Source::Text(text) => lossy::of_text(text),
            Source::Descriptor(file) => lossy::of_descriptor(file)?,
        })?;
        match normalize {
            Normalize::No => Ok(schema),
            Normalize::Yes => self.with_text(lossy::rounded(&schema.normal_text()?)?),
        }
    }
}

/// The entries of a map have no order in a descriptor.
fn sort_maps(value: &mut Literal) {
    let is_entry = |item: &Literal| matches!(item, Literal::Fields(fields) if fields.iter().map(|(name, _)| name).eq(["key", "value"]));
    match value {
        Literal::Fields(fields) => fields.iter_mut().for_each(|(_, value)| sort_maps(value)),
        Literal::List(items) => {
            items.iter_mut().for_each(sort_maps);
            if items.iter().all(is_entry) {
                items.sort_by_cached_key(Literal::print);
            }
        }
        Literal::Word(_) | Literal::Quoted(_) => {}
    }
}
