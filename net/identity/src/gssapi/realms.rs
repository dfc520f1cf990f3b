//! What is needed of `krb5.conf`: the default realm, the KDCs, the realms of hosts, the skew. DNS is not asked for any.

use std::io::Read;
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
        realms.add_properties(settings)?;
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

    /// Java's way to do without a file: the default realm, and its KDCs separated by colons.
    fn add_properties(&mut self, settings: Settings<'_>) -> Result<(), SettingError> {
        const REALM: &str = "java.security.krb5.realm";
        const KDC: &str = "java.security.krb5.kdc";
        let (realm, kdcs) =
            match [REALM, KDC].map(|name| property(settings, name).filter(|it| !it.is_empty())) {
                [Some(realm), Some(kdcs)] => (realm, kdcs),
                [None, None] => return Ok(()),
                _ => return Err(wrong(REALM, format!("it must be set together with {KDC}"))),
            };
        let separator = |part: &str| if part.parse::<u16>().is_ok() { ":" } else { " " };
        let kdcs: String = kdcs.split(':').flat_map(|it| [separator(it), it]).collect();
        self.insert(&["libdefaults", "default_realm"], &realm);
        self.insert(&["realms", &realm, "kdc"], &kdcs);
        Ok(())
    }

    #[cfg(test)]
    pub(super) fn of(text: &str) -> Realms {
        let mut realms = Realms::default();
        realms.add(text, 0).unwrap();
        realms
    }

    fn add_file(&mut self, path: &Path, depth: usize) -> Result<(), String> {
        if depth > INCLUDES_DEEP_MAX {
            return Err(format!(
                "circular or too deeply nested includes at {}",
                path.display()
            ));
        }
        let (bytes, mut decoded) = (read_file(path)?, Vec::new());
        let read = text::Decoder::of_text(&bytes[..]).read_to_end(&mut decoded);
        read.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        // Comments may be in a legacy encoding, as for MIT and Java.
        self.add(&String::from_utf8_lossy(&decoded), depth)
    }

    fn add(&mut self, text: &str, depth: usize) -> Result<(), String> {
        let mut place = vec![""];
        let mut lines = text
            .split(['\r', '\n'])
            .map(without_comment)
            .filter(|it| !it.is_empty())
            .peekable();
        while let Some(line) = lines.next() {
            let directive = line.split_once(char::is_whitespace);
            if let Some(("include", path)) = directive {
                self.add_file(Path::new(path.trim()), depth + 1)?;
            } else if let Some(("includedir", folder)) = directive {
                included(folder.trim())
                    .iter()
                    .try_for_each(|it| self.add_file(it, depth + 1))?;
            } else if let Some((section, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
                place = vec![section.trim()];
            } else {
                let brace = lines.next_if(|next| line.ends_with('=') && next.starts_with('{'));
                self.add_relation(line, brace, &mut place);
            }
        }
        Ok(())
    }

    /// Reads `name = value` and the braces around it. `brace` is the next line, if the opening brace is there.
    fn add_relation<'a>(&mut self, mut line: &'a str, mut brace: Option<&'a str>, place: &mut Vec<&'a str>) {
        while let Some((name, value)) = line.split_once('=') {
            let value = brace.take().unwrap_or(value).trim();
            place.push(name.trim().trim_end_matches('*'));
            let Some(inner) = value.strip_prefix('{') else {
                // A final brace closes the block, unless it is part of the value, as in `%{uid}`.
                let before = value.strip_suffix('}').filter(|it| !it.contains('{'));
                self.insert(place, before.unwrap_or(value).trim().trim_matches(['"', '\'']));
                place.pop();
                line = before.map_or("", |_| "}");
                break;
            };
            line = inner.trim();
        }
        if line.starts_with('}') && place.len() > 1 {
            place.pop();
        }
    }

    fn insert(&mut self, place: &[&str], value: &str) {
        // No name that is looked up is longer, and each value stores the names around it.
        if place.len() > 3 || place.iter().any(|it| it.len() > 255) {
            return;
        }
        let mut place: Vec<String> = place.iter().map(|it| (*it).to_owned()).collect();
        // Only the names of realms are case-sensitive, and those have values only inside braces.
        let folded = if place.len() == 2 { 2 } else { 1 };
        place
            .iter_mut()
            .take(folded)
            .for_each(|it| it.make_ascii_lowercase());
        self.0.push((place, value.to_owned()));
    }

    /// As in Java, one line may have several.
    fn list(&self, place: &[&str]) -> Vec<&str> {
        let items = self
            .values(place)
            .into_iter()
            .flat_map(|it| it.split([' ', '\t', ',']));
        items.filter(|it| !it.is_empty()).collect()
    }

    /// The realms that a ticket may pass between two others; `.` if none may.
    pub(super) fn capath(&self, client: &str, server: &str) -> Vec<&str> {
        self.list(&["capaths", client, server])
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
        self.list(&["realms", realm, "kdc"])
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

fn without_comment(line: &str) -> &str {
    let line = line.trim_start_matches('\u{feff}');
    let mut starts = line.match_indices(['#', ';']).map(|(at, _)| &line[..at]);
    starts
        .find(|it| it.is_empty() || it.ends_with(char::is_whitespace))
        .unwrap_or(line)
        .trim()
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
    fn every_layout_and_encoding_gives_the_same_realms() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for first in [
            "A =\n{\nkdc = one\nkdc = two\n}",
            "A =\n\n# note\n  { ; note\nkdc = 'one' # primary\nkdc* = two\n}*",
            "A = { kdc = one, two }",
            "A={\nkdc=one two\nx = {}\ny = %{uid}\n}\n}",
        ] {
            let text = format!("[Realms]\n{first}\nB = {{\nkdc = three\n}}\n[domain_realm]\n.B.org = B");
            let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            for bytes in [
                [b"# M\xfcller\n", text.as_bytes()].concat(),
                text.replace('\n', "\r").into(),
                windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                windows.into(),
            ] {
                std::fs::write(&file, bytes).unwrap();
                let realms =
                    Realms::read(&|key| (key == PROPERTY).then(|| file.path().display().to_string()))
                        .unwrap();
                assert_eq!(
                    ["A", "B"].map(|it| realms.kdcs(it).join(" ")),
                    ["one:88 two:88", "three:88"],
                    "{first}"
                );
                assert_eq!(realms.of_host("h.b.org"), Some("B"));
            }
        }
    }

    #[test]
    fn system_properties_name_the_default_realm_and_its_kdcs() {
        let mut realms = Realms::default();
        let settings = |key: &str| Some(if key.ends_with("kdc") { "one:750:two" } else { "A" }.to_owned());
        realms.add_properties(&settings).unwrap();
        assert_eq!(realms.default_of("default_realm"), Some("A"));
        assert_eq!(realms.kdcs("A"), ["one:750", "two:88"]);
    }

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
