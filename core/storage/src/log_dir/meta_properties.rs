//! `meta.properties`: whose directory this is (rule 103). A Java properties file, as Kafka reads and writes it.

use model::{BrokerId, Uuid, parse_properties, property_line};

/// The name of the file.
pub(super) const META_PROPERTIES: &str = "meta.properties";

/// The identity of a log directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetaProperties {
    /// `cluster.id`.
    pub cluster_id: String,
    /// `node.id`.
    pub node_id: BrokerId,
    /// `directory.id`; missing in directories that no JBOD-aware broker has opened.
    pub directory_id: Option<Uuid>,
}

/// Why a `meta.properties` cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MetaPropertiesError {
    /// Not a properties file.
    #[error("not a Java properties file: {0}")]
    Syntax(String),
    /// A version that is not known here.
    #[error("version is `{0}`, expected 0 or 1")]
    Version(String),
    /// A key that has to be there.
    #[error("`{0}` is missing")]
    Missing(&'static str),
    /// A value of the wrong form.
    #[error("`{key}` is `{value}`, expected {expected}")]
    Value {
        /// The key.
        key: &'static str,
        /// What it says.
        value: String,
        /// What it should be.
        expected: &'static str,
    },
}

impl MetaProperties {
    /// Reads the content. Keys that are not known are ignored, as Kafka does.
    pub fn parse(content: &[u8]) -> Result<MetaProperties, MetaPropertiesError> {
        let mut broker_id = None;
        let (mut version, mut cluster_id, mut node_id, mut directory_id) = (None, None, None, None);
        let properties =
            parse_properties(content).map_err(|error| MetaPropertiesError::Syntax(error.to_string()))?;
        for property in properties {
            let place = match property.key.as_str() {
                "version" => &mut version,
                "cluster.id" => &mut cluster_id,
                "node.id" => &mut node_id,
                "broker.id" => &mut broker_id,
                "directory.id" => &mut directory_id,
                _ => continue,
            };
            *place = Some(property.value);
        }
        match version.as_deref() {
            Some("1") => {}
            Some("0") => node_id = Some(broker_id.ok_or(MetaPropertiesError::Missing("broker.id"))?),
            Some(other) => return Err(MetaPropertiesError::Version(other.to_owned())),
            None => return Err(MetaPropertiesError::Missing("version")),
        }
        let node_id = node_id.ok_or(MetaPropertiesError::Missing("node.id"))?;
        let directory_id = directory_id.map(|text| {
            text.parse().map_err(|_| MetaPropertiesError::Value {
                key: "directory.id",
                value: text,
                expected: "an id of 22 characters",
            })
        });
        Ok(MetaProperties {
            cluster_id: cluster_id.ok_or(MetaPropertiesError::Missing("cluster.id"))?,
            node_id: node_id.parse().ok().filter(|id| *id >= 0).map(BrokerId).ok_or(
                MetaPropertiesError::Value {
                    key: "node.id",
                    value: node_id,
                    expected: "a non-negative integer",
                },
            )?,
            directory_id: directory_id.transpose()?,
        })
    }

    /// Whether the content is of version 0: a broker on ZooKeeper has written it. A migration to KRaft leaves it so.
    pub fn is_from_zookeeper(content: &[u8]) -> bool {
        let properties = parse_properties(content).unwrap_or_default();
        properties.iter().any(|it| it.key == "version" && it.value == "0")
    }

    /// The content: Latin-1, as properties files are.
    pub fn render(&self) -> Vec<u8> {
        let mut lines = vec![("node.id", self.node_id.to_string())];
        if let Some(id) = self.directory_id {
            lines.push(("directory.id", id.to_string()));
        }
        lines.push(("version", "1".to_owned()));
        lines.push(("cluster.id", self.cluster_id.clone()));
        let lines = lines.iter().map(|(key, value)| property_line(key, value));
        lines.collect::<String>().into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> MetaProperties {
        MetaProperties {
            cluster_id: "1vR05W1yRTm40ArhIWTDng".to_owned(),
            node_id: BrokerId(1),
            directory_id: Some("Jtflsnh6DUEpc2Xx0hyhLw".parse().unwrap()),
        }
    }

    #[test]
    fn bytes_beyond_ascii_are_read_as_java_reads_them() {
        assert!(MetaProperties::parse(b"\xff").is_err());
        let content = b"version=1\ncluster.id=caf\xe9\nnode.id=1\ndirectory.id=Jtflsnh6DUEpc2Xx0hyhLw\n";
        assert_eq!(MetaProperties::parse(content).unwrap().cluster_id, "caf\u{e9}");
    }

    #[test]
    fn what_kafka_wrote_is_read() {
        let text = b"#\n#Sun Nov 29 21:49:11 UTC 2026\nnode.id=1\ndirectory.id=Jtflsnh6DUEpc2Xx0hyhLw\nversion=1\ncluster.id=1vR05W1yRTm40ArhIWTDng\n";
        assert_eq!(MetaProperties::parse(text), Ok(sample()));
    }

    #[test]
    fn what_is_written_reads_back_whatever_the_cluster_id() {
        for cluster_id in ["1vR05W1yRTm40ArhIWTDng", "a=b:c #d\\", "größer", ""] {
            let meta = MetaProperties {
                cluster_id: cluster_id.to_owned(),
                ..sample()
            };
            assert_eq!(MetaProperties::parse(&meta.render()), Ok(meta), "{cluster_id:?}");
        }
        let without = MetaProperties {
            directory_id: None,
            ..sample()
        };
        assert_eq!(MetaProperties::parse(&without.render()), Ok(without));
    }

    #[test]
    fn what_is_missing_or_wrong_is_named() {
        let error = |text: &str| MetaProperties::parse(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(error(""), "`version` is missing");
        assert_eq!(error("version=2\nnode.id=1"), "version is `2`, expected 0 or 1");
        assert_eq!(error("version=0\nnode.id=1"), "`broker.id` is missing");
        assert_eq!(error("version=1\ncluster.id=c"), "`node.id` is missing");
        assert_eq!(error("version=1\nnode.id=1"), "`cluster.id` is missing");
        assert_eq!(
            error("version=1\ncluster.id=c\nnode.id=-1"),
            "`node.id` is `-1`, expected a non-negative integer"
        );
        assert!(error("version=1\ncluster.id=c\nnode.id=1\ndirectory.id=x").contains("22 characters"));
        assert!(error("version=\\uZZZZ").contains("not a Java properties file"));
    }
}
