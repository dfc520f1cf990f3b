//! The levels that a node says it works with, and when the level of our own formats may change (`docs/design/operations.md`).

use std::collections::BTreeMap;

use metadata::image::{FORMAT, Format, METADATA_VERSION, METADATA_VERSION_UNSTABLE, RECOVERED, TIERED};
use metadata::image::{SupportedFeatures, known_features};

use crate::Context;
use crate::update_features::FeatureUpdate;

/// The level of `metadata.version` from which on controllers register: below it nobody knows what they can read.
pub(crate) const FORMAT_NEEDS: i16 = 15;

/// The levels of a node that was told `given`: Apache Kafka's features and ours.
pub fn features_of_node(given: &BTreeMap<String, String>) -> SupportedFeatures {
    let is_on = |key: &str| {
        given
            .get(key)
            .is_some_and(|text| text.trim().eq_ignore_ascii_case("true"))
    };
    let is_tested = is_on("unstable.feature.versions.enable");
    let mut features = known_features();
    if let Some(levels) = features.get_mut(METADATA_VERSION).filter(|_| is_tested) {
        levels.max = METADATA_VERSION_UNSTABLE;
    }
    features
}

impl Context<'_> {
    /// Why one of our own features cannot have a level that all nodes work with.
    pub(crate) fn refused_format(
        &self,
        update: &FeatureUpdate,
        level_after: &dyn Fn(&str) -> i16,
    ) -> Option<String> {
        if level_after(FORMAT) > 0 && level_after(METADATA_VERSION) < FORMAT_NEEDS {
            return Some(format!(
                "{FORMAT} requires {METADATA_VERSION} level {FORMAT_NEEDS} or higher."
            ));
        }
        if &*update.feature == RECOVERED {
            return Some("This feature records quorum recoveries and cannot be changed.".to_owned());
        }
        if &*update.feature == TIERED {
            return Some("This feature records the use of tiered storage and cannot be changed.".to_owned());
        }
        let is_lost =
            |format: &Format| format.level() > update.level && self.image.features.has_written(*format);
        let lost = Format::ALL
            .into_iter()
            .find(is_lost)
            .filter(|_| &*update.feature == FORMAT)?;
        Some(format!(
            "Level {} cannot be downgraded once {}.",
            lost.level(),
            lost.is_final_after()
        ))
    }
}
