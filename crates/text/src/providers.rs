//! Kafka's configuration providers (KIP-297, KIP-421): `${NAME:PATH:KEY}` from a properties file, a directory or the environment.
//!
//! Only for settings that this process's operator wrote. Resolving settings from the network would let their sender read local
//! files (CVE-2024-31141). No error contains a resolved value (CVE-2019-12399).

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const ENABLED_CLASSES: &str = "org.apache.kafka.automatic.config.providers";
const FILE_BYTES_MAX: usize = 1 << 20;
/// What all references of one configuration may read together.
const TOTAL_BYTES_MAX: usize = 16 << 20;
const REFERENCES_MAX: usize = 10_000;

type Settings = BTreeMap<String, String>;

/// Why a reference cannot be resolved.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot resolve {reference}: {cause}")]
pub struct Error {
    reference: String,
    cause: String,
}

/// A client's settings with every reference resolved, and without the keys that declare the providers.
pub fn resolve_all(settings: &Settings) -> Result<Settings, Error> {
    let mut providers = Providers::new(settings);
    let others = settings.iter().filter(|(key, _)| !is_declaration(key));
    others
        .map(|(key, value)| Ok((key.clone(), providers.resolve(value)?)))
        .collect()
}

/// Whether a key is `config.providers`, or the class or a parameter of a provider.
pub fn is_declaration(key: &str) -> bool {
    key.strip_prefix(PROVIDERS)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The providers that a configuration declares. A faulty one is an error only where a value refers to it.
pub struct Providers<'a> {
    settings: &'a Settings,
    environment: fn(&str) -> Option<String>,
    bytes_read: usize,
    references_read: usize,
}

struct Reference<'t> {
    range: Range<usize>,
    provider: &'t str,
    path: &'t str,
    key: &'t str,
}

impl<'a> Providers<'a> {
    /// Those of `settings`, with the environment of this process.
    pub fn new(settings: &'a Settings) -> Providers<'a> {
        Providers {
            settings,
            environment: |name| std::env::var(name).ok(),
            bytes_read: 0,
            references_read: 0,
        }
    }

    /// Whether a value refers to one of them.
    pub fn is_used_by(&self, value: &str) -> bool {
        references(value).any(|reference| self.has(reference.provider))
    }

    /// The value with its references replaced, once. As in Kafka, one that names no declared provider is ordinary text. One that
    /// finds nothing is an error, where Kafka would use the reference itself as the password.
    pub fn resolve(&mut self, value: &str) -> Result<String, Error> {
        let (mut resolved, mut copied) = (String::new(), 0);
        for reference in references(value) {
            if self.has(reference.provider) {
                resolved += &value[copied..reference.range.start];
                copied = reference.range.end;
                resolved += &self.look_up(&reference).map_err(|cause| Error {
                    reference: value[reference.range].to_owned(),
                    cause,
                })?;
            }
        }
        Ok(resolved + &value[copied..])
    }

    fn has(&self, provider: &str) -> bool {
        self.settings
            .get(PROVIDERS)
            .is_some_and(|names| items(names).any(|name| name == provider))
    }

    fn look_up(&mut self, reference: &Reference<'_>) -> Result<String, String> {
        let &Reference {
            provider, path, key, ..
        } = reference;
        self.references_read += 1;
        if self.references_read > REFERENCES_MAX || self.bytes_read > TOTAL_BYTES_MAX {
            return Err(format!(
                "the limit is {REFERENCES_MAX} references, which may read {} MiB in total",
                TOTAL_BYTES_MAX >> 20
            ));
        }
        match self.class(provider)?.strip_prefix(PACKAGE) {
            Some("EnvVarConfigProvider") if path.is_empty() => self.variable(provider, key),
            Some("EnvVarConfigProvider") => Err(format!("expected ${{{provider}:VARIABLE}}")),
            Some("FileConfigProvider" | "DirectoryConfigProvider") if path.is_empty() => {
                Err(format!("expected ${{{provider}:PATH:KEY}}"))
            }
            Some("FileConfigProvider") => {
                let mut found = None;
                for property in model::properties_of_text(&self.file(provider, Path::new(path))?) {
                    let property = property.map_err(|error| error.to_string())?;
                    found = (property.key == key).then_some(property.value).or(found);
                }
                found.ok_or_else(|| "key not found in the file".to_owned())
            }
            Some("DirectoryConfigProvider") => {
                if !Path::new(key).components().eq([Component::Normal(key.as_ref())]) {
                    return Err("the key must be the name of a file in the directory".to_owned());
                }
                Ok(self
                    .file(provider, &Path::new(path).join(key))?
                    .trim_end_matches('\n')
                    .to_owned())
            }
            _ => Err(format!(
                "{PROVIDERS}.{provider}.class must be {PACKAGE}FileConfigProvider, DirectoryConfigProvider or \
                 EnvVarConfigProvider; Java classes are not loaded"
            )),
        }
    }

    fn class(&self, provider: &str) -> Result<&'a str, String> {
        let key = format!("{PROVIDERS}.{provider}.class");
        let class = self
            .settings
            .get(&key)
            .ok_or_else(|| format!("{key} is not set"))?
            .trim();
        if let Some((variable, classes)) =
            security::jvm::property_with_variable(&self.environment, ENABLED_CLASSES)
            && !items(&classes).any(|it| it == class)
        {
            return Err(format!(
                "-D{ENABLED_CLASSES} in {variable} does not list its class"
            ));
        }
        Ok(class)
    }

    /// The one parameter of a provider. Any other is refused: a misspelt restriction would allow everything.
    fn restriction(&self, provider: &str, name: &str) -> Result<Option<&'a str>, String> {
        let (prefix, parameter) = (format!("{PROVIDERS}.{provider}."), format!("param.{name}"));
        let mut keys = self.settings.keys().filter_map(|key| key.strip_prefix(&prefix));
        match keys.find(|key| *key != "class" && *key != parameter) {
            Some(key) => Err(format!("unknown key {prefix}{key}; expected {prefix}{parameter}")),
            None => Ok(self.settings.get(&(prefix + &parameter)).map(|it| it.trim())),
        }
    }

    fn variable(&mut self, provider: &str, name: &str) -> Result<String, String> {
        if let Some(pattern) = self.restriction(provider, "allowlist.pattern")? {
            let is_allowed = crate::regex::java(pattern).and_then(|pattern| pattern.matches(name));
            if !is_allowed.map_err(|error| format!("invalid allowlist.pattern: {error}"))? {
                return Err("the variable does not match allowlist.pattern".to_owned());
            }
        }
        let value = (self.environment)(name).ok_or("the variable is not set, or is not UTF-8")?;
        self.bytes_read += value.len();
        Ok(value)
    }

    fn file(&mut self, provider: &str, path: &Path) -> Result<String, String> {
        // Neither `..` nor a symbolic link may lead out of the allowed paths.
        let real = path.canonicalize().map_err(|error| error.to_string())?;
        let allowed = self.restriction(provider, "allowed.paths")?.unwrap_or_default();
        let roots = items(allowed).map(|root| {
            let real = Path::new(root)
                .canonicalize()
                .ok()
                .filter(|_| root.starts_with('/'));
            real.ok_or_else(|| format!("{root} in allowed.paths must be an absolute path that exists"))
        });
        let roots: Vec<PathBuf> = roots.collect::<Result<_, _>>()?;
        if !allowed.is_empty() && !roots.iter().any(|root| real.starts_with(root)) {
            return Err("the file is outside allowed.paths".to_owned());
        }
        if !real.is_file() {
            return Err("it is not a regular file".to_owned());
        }
        let content = crate::read(&real, FILE_BYTES_MAX).map_err(|error| error.cause.to_string())?;
        self.bytes_read += content.len();
        Ok(content)
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn references(value: &str) -> impl Iterator<Item = Reference<'_>> {
    let mut end = 0;
    value.split_inclusive('}').filter_map(move |piece| {
        end += piece.len();
        let (_, inside) = piece.strip_suffix('}')?.rsplit_once("${")?;
        let (provider, rest) = inside.split_once(':')?;
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        Some(Reference {
            range: end - inside.len() - "${}".len()..end,
            provider,
            path,
            key,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `@` stands for a directory, of which only `in` is allowed.
    fn resolve(value: &str, more: &[(&str, &str)]) -> Result<String, String> {
        let dir = tempfile::tempdir().unwrap();
        let at = |text: &str| text.replace('@', dir.path().to_str().unwrap());
        std::fs::create_dir(at("@/in")).unwrap();
        std::fs::write(at("@/in/p"), "\u{feff}a=1\r\na = größe\r\nb\\:c=${env:OK}").unwrap();
        std::fs::write(at("@/in/password"), "hush\n").unwrap();
        std::fs::write(at("@/inside"), "a=hush").unwrap();
        std::fs::File::create(at("@/in/big"))
            .unwrap()
            .set_len(2 << 30)
            .unwrap();
        std::os::unix::fs::symlink("../inside", at("@/in/out")).unwrap();
        std::os::unix::fs::symlink("password", at("@/in/link")).unwrap();
        let classes = ["File", "Directory", "EnvVar"].map(|it| format!("{PACKAGE}{it}ConfigProvider"));
        let declared = [
            ("", "file, dir,env,vault"),
            (".file.class", &classes[0]),
            (".file.param.allowed.paths", "@/in"),
            (".dir.class", &classes[1]),
            (".dir.param.allowed.paths", "@/in"),
            (".env.class", &classes[2]),
            (".env.param.allowlist.pattern", "OK|UNSET"),
        ];
        let all = declared.iter().chain(more);
        let settings = all
            .map(|(key, value)| (format!("{PROVIDERS}{key}"), at(value)))
            .collect();
        let mut providers = Providers::new(&settings);
        providers.environment = |name| name.contains("OK").then(|| "hush".to_owned());
        providers.resolve(&at(value)).map_err(|error| error.to_string())
    }

    #[test]
    fn references_to_declared_providers_are_replaced_once() {
        for (value, expected) in [
            ("${file:@/in/p:a}", "größe"),
            ("${file:@/in/p:b:c}", "${env:OK}"),
            ("a=\"${dir:@/in:password}\" b=${env:OK};", "a=\"hush\" b=hush;"),
            ("${dir:@/in/:link}${env::OK}", "hushhush"),
            ("${HOME} ${other:a} ${env:OK", "${HOME} ${other:a} ${env:OK"),
        ] {
            assert_eq!(resolve(value, &[]).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn a_reference_that_finds_nothing_or_is_not_allowed_is_an_error_without_the_secret() {
        for (value, more, cause) in [
            ("${file:@/inside:a}", None, "outside allowed.paths"),
            ("${file:@/in/../inside:a}", None, "outside allowed.paths"),
            ("${dir:@/in:out}", None, "outside allowed.paths"),
            ("${dir:@/in:../inside}", None, "name of a file"),
            ("${dir:@/in:big}", None, "limit of 1 MiB"),
            ("${file:@/in:a}", None, "not a regular file"),
            ("hush ${file:@/in/password:a}", None, "key not found"),
            ("${env:NOT_OK}", None, "allowlist.pattern"),
            ("${env:UNSET}", None, "not set"),
            ("${vault:a}", None, "vault.class is not set"),
            (
                "${vault:a}",
                Some((".vault.class", "org.example.Vault")),
                "not loaded",
            ),
            ("${env:OK}", Some((".env.allowlist.pattern", "x")), "unknown key"),
            (
                "${dir:@/in:p}",
                Some((".dir.param.allowed.paths", ".")),
                "absolute",
            ),
        ] {
            let error = resolve(value, more.as_slice()).unwrap_err();
            assert!(error.contains(cause) && !error.contains("hush"), "{error}");
        }
    }

    #[test]
    fn a_client_gets_no_declarations_and_a_jvm_option_disables_providers() {
        let settings = Settings::from([
            (PROVIDERS.into(), "env".into()),
            (
                format!("{PROVIDERS}.env.class"),
                format!("{PACKAGE}EnvVarConfigProvider"),
            ),
            ("client.id".into(), "${env:CARGO_PKG_NAME}".into()),
        ]);
        assert_eq!(
            resolve_all(&settings),
            Ok([("client.id".into(), "gracchus-text".into())].into())
        );
        let mut providers = Providers::new(&settings);
        providers.environment =
            |name| (name == "KAFKA_OPTS").then(|| format!("\"-D{ENABLED_CLASSES}=none\""));
        assert!(
            providers
                .resolve("${env:A}")
                .unwrap_err()
                .cause
                .contains("KAFKA_OPTS")
        );
    }
}
