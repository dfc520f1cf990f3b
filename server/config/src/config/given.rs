//! What a node is told, as names and texts: `server.properties`, the `KAFKA_` variables, the command line; and where each
//! setting was given, so that a mistake is told where it stands.

use model::config::ConfigError;
use model::{PropertiesError, properties_of_bytes};
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use super::container::Container;
use super::environment::Environment;
use super::references::References;
use super::security_keys::remove_replaced;

/// Names and values as somebody wrote them.
pub type Properties = BTreeMap<String, String>;

/// More than a configuration can be: `/dev/zero`, or a log under the wrong name.
const FILE_MAX: usize = 16 << 20;
/// Several times as many as there are keys.
pub(super) const SETTINGS_MAX: usize = 2_000;

/// Why a properties file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The file cannot be opened.
    #[error("cannot read configuration file {}: {cause}", path.display())]
    Open {
        /// The file.
        path: PathBuf,
        /// What the system says.
        cause: std::io::Error,
    },
    /// The file is no properties file.
    #[error("{} is not a properties file: {cause}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        cause: PropertiesError,
    },
    /// The file has no end.
    #[error("{} is not a properties file: it is larger than {} MiB", .0.display(), FILE_MAX >> 20)]
    TooLarge(PathBuf),
}

/// Where a setting was given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// In the file, in this line.
    File(PathBuf, usize),
    /// By this variable of the environment.
    Variable(String),
    /// On the command line, by this flag.
    Flag(&'static str),
    /// Nobody gave it: the program chose it.
    Chosen,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::File(path, line) => write!(f, "{}:{line}", path.display()),
            Origin::Variable(name) => f.write_str(name),
            Origin::Flag(flag) => f.write_str(flag),
            Origin::Chosen => f.write_str("set automatically"),
        }
    }
}

/// Settings, each with where it was given; the later one holds.
#[derive(Clone, Default)]
pub struct Given {
    settings: BTreeMap<String, (String, Origin)>,
    repeated: Vec<Repeated>,
    /// The values of the settings that have references.
    resolved: Properties,
    pub(super) references: References,
    pub(super) environment: Environment,
    pub(crate) container: Container,
}

/// Without values: any may be a secret.
impl fmt::Debug for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let origins = self.settings.iter().map(|(key, (_, origin))| (key, origin));
        f.debug_map().entries(origins).finish()
    }
}

/// A key that a file has more than once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repeated {
    /// The key.
    pub name: String,
    /// Where it is without effect.
    pub earlier: Origin,
    /// Where it is set again.
    pub later: Origin,
}

impl fmt::Display for Repeated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Repeated { name, earlier, later } = self;
        write!(f, "{earlier}: {name} has no effect: it is overridden by {later}")
    }
}

impl Given {
    /// What a file in the format of Java's properties says.
    ///
    /// # Errors
    /// When the file cannot be opened, or a line cannot be understood.
    pub fn in_file(path: &Path) -> Result<Given, ReadError> {
        let content = read_file(path)?;
        let mut given = Given::default();
        for (count, property) in properties_of_bytes(&content).enumerate() {
            if count == SETTINGS_MAX {
                return Err(unreadable(
                    path,
                    format!("it exceeds the limit of {SETTINGS_MAX} keys"),
                ));
            }
            let property = property.map_err(|cause| ReadError::Syntax {
                path: path.to_owned(),
                cause,
            })?;
            let origin = Origin::File(path.to_owned(), property.line);
            let setting = (property.value, origin.clone());
            if let Some((_, earlier)) = given.settings.insert(property.key.clone(), setting) {
                given.repeated.push(Repeated {
                    name: property.key,
                    earlier,
                    later: origin,
                });
            }
        }
        given.resolve_references();
        Ok(given)
    }

    /// The keys that the file has more than once.
    pub fn repeated(&self) -> &[Repeated] {
        &self.repeated
    }

    /// Adds what the environment sets, by the rules of the apache/kafka image: `KAFKA_` and the key in capitals, `_` for
    /// a dot, `__` for an underscore, `___` for a dash. Bitnami's `KAFKA_CFG_` means the same.
    pub fn add_variables(&mut self, variables: impl IntoIterator<Item = (String, String)>) {
        let environment = Environment::of(variables);
        let settings = environment.settings();
        self.add_source(
            settings.map(|(name, key, value)| (key, value.to_owned(), Origin::Variable(name.to_owned()))),
        );
        self.environment = environment;
    }

    /// Adds what `--override` says.
    pub fn add_overrides(&mut self, overrides: impl IntoIterator<Item = (String, String)>) {
        let overrides = overrides.into_iter();
        self.add_source(overrides.map(|(key, value)| (key, value, Origin::Flag("--override"))));
    }

    /// A source replaces what earlier ones say under another name. Two such names within it both stay, to be refused.
    fn add_source(&mut self, settings: impl Iterator<Item = (String, String, Origin)>) {
        let settings: Vec<_> = settings.collect();
        for (key, value, _) in &settings {
            self.remove_replaced_by(key, value);
        }
        for (key, value, origin) in settings {
            self.set(&key, value, origin);
        }
        self.resolve_references();
    }

    /// Lets [`Given::get`] see through references. One that fails is reported with the node's other mistakes.
    pub(super) fn resolve_references(&mut self) {
        self.resolved = self.properties();
        self.references = References::resolve(&mut self.resolved).0;
        self.resolved.retain(|key, _| self.references.has(key));
    }

    /// Forgets the keys that set the same thing as a setting of a more specific source: inline certificates, for one,
    /// where that names a trust store file.
    pub fn remove_replaced_by(&mut self, key: &str, value: &str) {
        remove_replaced(&mut self.settings, key, value);
    }

    /// Sets one, whatever was said before.
    pub fn set(&mut self, key: &str, value: impl Into<String>, origin: Origin) {
        self.resolved.remove(key);
        self.settings.insert(key.to_owned(), (value.into(), origin));
    }

    /// Forgets what was said of a key.
    pub fn remove(&mut self, key: &str) {
        self.settings.remove(key);
    }

    /// The text of a setting, with its references resolved; `None` where nobody gave it.
    pub fn get(&self, key: &str) -> Option<&str> {
        let (written, _) = self.settings.get(key)?;
        Some(self.resolved.get(key).unwrap_or(written).trim())
    }

    pub(super) fn non_empty(&self, key: &str) -> Option<&str> {
        self.get(key).filter(|it| !it.is_empty())
    }

    /// The items of a list.
    pub(super) fn items(&self, key: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.get(key)
            .unwrap_or_default()
            .split(',')
            .map(str::trim)
            .filter(|it| !it.is_empty())
    }

    /// Names and values alone, as they were written.
    pub fn properties(&self) -> Properties {
        let pairs = self.settings.iter();
        pairs
            .map(|(key, (value, _))| (key.clone(), value.clone()))
            .collect()
    }

    /// Where a setting was given; `None` where nobody gave it.
    pub fn origin(&self, key: &str) -> Option<&Origin> {
        self.settings.get(key).map(|(_, origin)| origin)
    }

    /// A mistake behind the place where it stands.
    pub fn located(&self, mistake: &ConfigError) -> String {
        match mistake.key().and_then(|key| self.origin(key)) {
            Some(origin) => format!("{origin}: {mistake}"),
            None => mistake.to_string(),
        }
    }
}

/// What a file holds, as long as that can be a configuration. UTF-16 becomes UTF-8; other bytes stay, for Java reads ISO 8859-1.
pub fn read_file(path: &Path) -> Result<Vec<u8>, ReadError> {
    let failed = |error| match error {
        text::Error::TooLarge { .. } => ReadError::TooLarge(path.to_owned()),
        text::Error::Io(cause) => ReadError::Open {
            path: path.to_owned(),
            cause,
        },
        other => unreadable(path, other.to_string()),
    };
    let file = open(path).map_err(|error| failed(error.into()))?;
    let content = text::read_to_limit(text::Decoder::of_text(file), FILE_MAX).map_err(failed)?;
    match content.contains(&0) {
        true => Err(unreadable(
            path,
            "it contains NUL bytes and is not a text file".to_owned(),
        )),
        false => Ok(content),
    }
}

fn unreadable(path: &Path, cause: String) -> ReadError {
    ReadError::Open {
        path: path.to_owned(),
        cause: io::Error::new(io::ErrorKind::InvalidData, cause),
    }
}

/// A named pipe would keep a start waiting for whoever writes to it. That of a shell's `<(...)` goes by a link, and has
/// somebody.
fn open(path: &Path) -> io::Result<std::fs::File> {
    if std::fs::symlink_metadata(path)?.file_type().is_fifo() {
        let error = "it is a named pipe; specify a regular file";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, error));
    }
    std::fs::File::open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(content: &[u8]) -> (tempfile::NamedTempFile, Result<Given, ReadError>) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), content).unwrap();
        let given = Given::in_file(file.path());
        (file, given)
    }

    fn owned(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn a_named_pipe_is_refused_and_not_waited_for() {
        let folder = tempfile::tempdir().unwrap();
        let pipe = folder.path().join("pipe");
        let kind = rustix::fs::FileType::Fifo;
        rustix::fs::mknodat(rustix::fs::CWD, &pipe, kind, 0o600.into(), 0).unwrap();
        let refused = Given::in_file(&pipe).unwrap_err().to_string();
        assert!(
            refused.ends_with("it is a named pipe; specify a regular file"),
            "{refused}"
        );
    }

    #[test]
    fn variables_become_keys_as_in_the_apache_image() {
        let mut given = Given::default();
        given.add_variables(owned(&[
            ("KAFKA_LOG_DIRS", "/data"),
            ("KAFKA_LISTENER_NAME_IN__HOUSE_SSL_KEY", "x"),
            ("KAFKA_MY___KEY", "dash"),
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("PATH", "/bin"),
        ]));
        let expected = owned(&[
            ("listener.name.in_house.ssl.key", "x"),
            ("log.dirs", "/data"),
            ("my-key", "dash"),
        ]);
        assert_eq!(given.properties().into_iter().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn the_later_setting_holds_and_a_mistake_names_its_place() {
        let text = b"# comment\r\nnum.io.threads=1\r\nnum.io.threads=2\r\nnum.partitions=3\r\nlog.dir=/a\r\n";
        let (file, given) = file(text);
        let mut given = given.unwrap();
        given.add_variables(owned(&[("KAFKA_NUM_PARTITIONS", "4"), ("KAFKA_LOG_DIR", "/b")]));
        given.add_overrides(owned(&[("log.dir", "/c")]));
        let expected = owned(&[
            ("log.dir", "/c"),
            ("num.io.threads", "2"),
            ("num.partitions", "4"),
        ]);
        assert_eq!(given.properties().into_iter().collect::<Vec<_>>(), expected);
        let place = |key: &str| given.origin(key).map(ToString::to_string);
        let line = format!("{}:3", file.path().display());
        assert_eq!(place("num.io.threads"), Some(line));
        assert_eq!(place("num.partitions").as_deref(), Some("KAFKA_NUM_PARTITIONS"));
        assert_eq!(place("log.dir").as_deref(), Some("--override"));
        assert_eq!(place("node.id"), None);
        let path = file.path().display();
        let repeated = format!("{path}:2: num.io.threads has no effect: it is overridden by {path}:3");
        assert_eq!(given.repeated().len(), 1);
        assert_eq!(given.repeated()[0].to_string(), repeated);
    }

    #[test]
    fn what_cannot_be_a_configuration_is_told_in_a_line() {
        let (_file, utf16) = file(b"\xff\xfea\0=");
        assert!(utf16.unwrap_err().to_string().ends_with("save it as UTF-8"));
        let (_file, escape) = file(b"a=1\nlog.dir=C:\\users");
        assert!(
            escape
                .unwrap_err()
                .to_string()
                .contains("line 2: \\u must be followed")
        );
        let endless = Given::in_file(Path::new("/dev/zero")).unwrap_err();
        assert!(endless.to_string().ends_with("larger than 16 MiB"), "{endless}");
        for path in ["/no/such.properties", "/tmp"] {
            let error = Given::in_file(Path::new(path)).unwrap_err().to_string();
            let expected = format!("cannot read configuration file {path}: ");
            assert!(error.starts_with(&expected), "{error}");
        }
    }
}
