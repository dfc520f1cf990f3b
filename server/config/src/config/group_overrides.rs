//! A group's own settings as this broker applies them: within its `group.*.min.*` and `group.*.max.*` bounds.

use std::borrow::Cow;

use metadata::Image;
use metadata::image::{ConfigKind, Settings};
use model::config::{broker_key, capped_group_config};

use super::NodeConfig;

impl NodeConfig {
    /// The stored settings of `group`, with those capped that lie outside this broker's bounds.
    pub fn overrides_of<'a>(&self, image: &'a Image, group: &str) -> Cow<'a, Settings> {
        let limit = |key: &str| {
            let given = self.properties.get(key).cloned();
            given.or_else(|| broker_key(key)?.default.map(str::to_owned))
        };
        let stored = image.configs.of(ConfigKind::GROUP, group);
        let mut applied = Cow::Borrowed(stored);
        for (name, text) in stored {
            if let Some(capped) = capped_group_config(name, text, &limit) {
                applied.to_mut().insert(name.clone(), capped.to_string().into());
            }
        }
        applied
    }
}
