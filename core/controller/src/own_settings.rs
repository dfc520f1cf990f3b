//! The settings of topics that only Gracchus knows, in a cluster that has a broker of Apache Kafka.
//!
//! Apache Kafka passes over a record of a setting that it does not know (KAFKA-19851). Its leaders would not keep what the
//! setting promises, and a node of ours that begins from one of its snapshots would have another topic than its peers. So
//! these settings are refused here as Apache Kafka's controller refuses them. They can always be deleted.

use crate::Context;

/// The settings of topics that Apache Kafka does not know.
pub const OWN_TOPIC_SETTINGS: [&str; 7] = [
    "compressed.batch.check",
    "confluent.key.schema.validation",
    "confluent.value.schema.validation",
    "durability",
    "mirror.source",
    "remote.unclean.recovery.wait",
    "remote.upload.interval.ms",
];

impl Context<'_> {
    /// Why a topic cannot be given settings of these names now, if it cannot.
    pub(crate) fn check_all_brokers_know<'n>(
        &self,
        mut names: impl Iterator<Item = &'n str>,
    ) -> Result<(), String> {
        let Some(name) = names.find(|name| OWN_TOPIC_SETTINGS.contains(name)) else {
            return Ok(());
        };
        match self.image.cluster.brokers().find(|it| !it.tells_durable_end()) {
            Some(theirs) => Err(format!(
                "Broker {} runs Apache Kafka, which would ignore {name}: unregister that broker first.",
                theirs.id
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use model::config::topic_keys;

    use super::OWN_TOPIC_SETTINGS;

    #[test]
    fn these_are_the_keys_that_say_that_they_are_not_apache_kafkas() {
        let says_so = |doc: &str| doc.contains("Gracchus-specific") || doc.contains("Not in Apache Kafka");
        let own = topic_keys().iter().filter(|key| says_so(key.doc));
        assert!(own.clone().count() >= 3);
        assert!(
            own.map(|key| key.name)
                .all(|name| OWN_TOPIC_SETTINGS.contains(&name))
        );
    }
}
