//! What is needed of `krb5.conf`: the default realm, the KDCs, the realms of hosts, the skew. DNS is not asked for any.

use std::path::{Path, PathBuf};

use crate::settings::{SettingError, Settings, property, wrong};
use crate::system::read_file;

const PROPERTY: &str = "java.security.krb5.conf";
const INCLUDES_DEEP_MAX: usize = 4;

/// Each value under its section and the names of the braces around it; the first of several counts.
#[derive(Default)]
pub(super) struct Realms(Vec<(Vec<String>, String)>);

impl Realms {
    pub(super) fn read(settings: Settings<'_>) -> Result<Realms, SettingError> {
        let mut realms = Realms::default();
        if let Some(path) = property(settings, PROPERTY) {
            realms
                .add_file(Path::new(&path), 0)
                .map_err(|problem| wrong(PROPERTY, problem))?;
            return Ok(realms);
        }
        let paths = std::env::var("KRB5_CONFIG").unwrap_or_else(|_| "/etc/krb5.conf".to_owned());
        // A server can do without any.
        for path in paths.split(':').map(Path::new).filter(|it| it.is_file()) {
            realms
                .add_file(path, 0)
                .map_err(|problem| wrong("KRB5_CONFIG", problem))?;
        }
        Ok(realms)
    }

    fn add_file(&mut self, path: &Path, depth: usize) -> Result<(), String> {
        if depth > INCLUDES_DEEP_MAX {
            return Err(format!("the includes around {} go in a circle", path.display()));
        }
        self.add(&String::from_utf8_lossy(&read_file(path)?), depth)
    }

    fn add(&mut self, text: &str, depth: usize) -> Result<(), String> {
        let mut place: Vec<String> = Vec::new();
        for line in text
            .lines()
            .map(str::trim)
            .filter(|it| !it.starts_with(['#', ';']))
        {
            if let Some(path) = line.strip_prefix("include ") {
                self.add_file(Path::new(path.trim()), depth + 1)?;
            } else if let Some(folder) = line.strip_prefix("includedir ") {
                included(folder.trim())
                    .iter()
                    .try_for_each(|it| self.add_file(it, depth + 1))?;
            } else if let Some((section, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
                place = vec![section.to_owned()];
            } else if line.starts_with('}') {
                place.pop();
            } else if let Some((name, value)) = line.split_once('=') {
                place.push(name.trim().to_owned());
                if value.trim() != "{" {
                    if place.len() <= 3 {
                        self.0
                            .push((place.clone(), value.trim().trim_matches('"').to_owned()));
                    }
                    place.pop();
                }
            }
        }
        Ok(())
    }

    fn values(&self, place: &[&str]) -> Vec<&str> {
        self.0
            .iter()
            .filter(|it| it.0 == place)
            .map(|it| it.1.as_str())
            .collect()
    }

    pub(super) fn default_of(&self, name: &str) -> Option<&str> {
        self.values(&["libdefaults", name]).first().copied()
    }

    pub(super) fn skew_seconds(&self) -> i64 {
        self.default_of("clockskew")
            .and_then(|it| it.parse::<u32>().ok())
            .map_or(300, i64::from)
    }

    /// As `host:port`.
    pub(super) fn kdcs(&self, realm: &str) -> Vec<String> {
        let address = |kdc: &str| {
            let kdc = kdc.strip_prefix("tcp/").unwrap_or(kdc);
            let has_port = kdc.rsplit_once(':').is_some_and(|it| it.1.parse::<u16>().is_ok());
            if has_port {
                kdc.to_owned()
            } else {
                format!("{kdc}:88")
            }
        };
        self.values(&["realms", realm, "kdc"])
            .into_iter()
            .map(address)
            .collect()
    }

    /// By the host itself, else by the longest domain that it is in.
    pub(super) fn of_host(&self, host: &str) -> Option<&str> {
        let domains = host
            .match_indices('.')
            .flat_map(|(at, _)| [&host[at..], &host[at + 1..]]);
        std::iter::once(host)
            .chain(domains)
            .find_map(|it| self.values(&["domain_realm", it]).first().copied())
    }
}

/// As MIT has it: what editors and package managers leave behind does not count.
fn included(folder: &str) -> Vec<PathBuf> {
    let counts = |name: &str| {
        !name.starts_with('.')
            && (name.ends_with(".conf")
                || name
                    .bytes()
                    .all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it)))
    };
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let entries = entries.filter(|it| counts(&it.file_name().to_string_lossy()));
    let mut paths: Vec<PathBuf> = entries.map(|it| it.path()).filter(|it| it.is_file()).collect();
    paths.sort();
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn realms_kdcs_and_domains_are_found() {
        let text = "[libdefaults]\n# default_realm = NO\n default_realm = A\n[realms]\n A = {\n kdc = one\n x = {\n kdc = no\n }\n \
                    kdc = [::1]:750\n }\n B = {\n kdc = other\n }\n[domain_realm]\n .b.org = B\n h.b.org = A\n";
        let mut realms = Realms::default();
        realms.add(text, 0).unwrap();
        assert_eq!(realms.default_of("default_realm"), Some("A"));
        assert_eq!(realms.kdcs("A"), ["one:88", "[::1]:750"]);
        assert_eq!(
            ["x.y.b.org", "h.b.org", "ab.org"].map(|it| realms.of_host(it)),
            [Some("B"), Some("A"), None]
        );
    }
}
