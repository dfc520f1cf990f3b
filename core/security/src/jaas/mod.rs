//! The texts in which Java's programs are told their credentials: one entry, as in `sasl.jaas.config`, or a file of named
//! sections.
//!
//! The name of a module is a word like any other: nothing is loaded, looked up or expanded (CVE-2023-25194). An error says
//! where the text is wrong and repeats nothing of it, for any word may be a password.

#[cfg(test)]
mod tests;
mod tokens;

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use self::tokens::{Token, Tokens};
use crate::Secret;

/// The module of PLAIN.
pub const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
/// The module of SCRAM.
pub const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
/// The module of OAUTHBEARER.
pub const OAUTHBEARER_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
/// The module of GSSAPI.
pub const KERBEROS_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

/// The module whose entry has the credentials for a mechanism; `None` for a mechanism that nobody here knows.
pub fn module_of(mechanism: &str) -> Option<&'static str> {
    Some(match mechanism {
        "PLAIN" => PLAIN_MODULE,
        "SCRAM-SHA-256" | "SCRAM-SHA-512" => SCRAM_MODULE,
        "OAUTHBEARER" => OAUTHBEARER_MODULE,
        "GSSAPI" => KERBEROS_MODULE,
        _ => return None,
    })
}

/// Where a text is not JAAS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} at line {line}, column {column}")]
pub struct JaasError {
    expected: &'static str,
    line: usize,
    column: usize,
}

/// `module required name="value" ...;`
#[derive(Clone, PartialEq, Eq)]
pub struct Entry {
    /// The Java class that it names.
    pub module: String,
    options: BTreeMap<String, Secret>,
}

impl Entry {
    /// Reads a text that is one entry and no more.
    pub fn parse(text: &str) -> Result<Entry, JaasError> {
        let mut tokens = Tokens::new(text);
        let module = tokens.text("a login module name")?;
        let entry = Entry::read(module, &mut tokens)?;
        match tokens.next()? {
            Token::End => Ok(entry),
            _ => Err(tokens.wrong("the end of the text after one login module")),
        }
    }

    fn read(module: String, tokens: &mut Tokens<'_>) -> Result<Entry, JaasError> {
        const FLAG: &str = "`required`";
        let flag = tokens.text(FLAG)?;
        if !FLAGS.iter().any(|known| known.eq_ignore_ascii_case(&flag)) {
            return Err(tokens.wrong(FLAG));
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match tokens.next()? {
                Token::Sign(';') => return Ok(Entry { module, options }),
                Token::Text(name) => name,
                _ => return Err(tokens.wrong("an option or `;`")),
            };
            tokens.sign('=', "`=`")?;
            options.insert(name, Secret::new(tokens.text("a quoted value")?));
        }
    }

    /// Whether it has the credentials that a module would. Those of PLAIN and SCRAM are alike, and Java takes either.
    pub fn serves(&self, module: &str) -> bool {
        let has_password = |module: &str| matches!(module, PLAIN_MODULE | SCRAM_MODULE);
        self.module == module || has_password(module) && has_password(&self.module)
    }

    /// The value of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(Secret::expose)
    }

    /// All options with their values.
    pub fn options(&self) -> impl Iterator<Item = (&str, &str)> {
        self.options.iter().map(|(name, value)| (&**name, value.expose()))
    }

    /// A text that [`Entry::parse`] reads as this entry.
    pub fn to_text(&self) -> Secret {
        let mut text = format!("{} required", quoted(&self.module));
        for (name, value) in self.options() {
            // A text takes everything that is written to it.
            let _ = write!(text, " {}={}", quoted(name), quoted(value));
        }
        Secret::new(text + ";")
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entry").finish_non_exhaustive()
    }
}

/// One value of an option, whatever the text has in it.
pub fn quoted(text: &str) -> String {
    let text = text.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", text.replace('\n', "\\n").replace('\r', "\\r"))
}

/// A file of `Name { entries };`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sections(BTreeMap<String, Vec<Entry>>);

impl Sections {
    /// Reads a whole file.
    pub fn parse(text: &str) -> Result<Sections, JaasError> {
        let (mut tokens, mut sections) = (Tokens::new(text), BTreeMap::new());
        loop {
            let name = match tokens.next()? {
                Token::End => return Ok(Sections(sections)),
                Token::Text(name) if !sections.contains_key(&name) => name,
                _ => return Err(tokens.wrong("a unique section name")),
            };
            tokens.sign('{', "`{`")?;
            let mut entries = Vec::new();
            loop {
                match tokens.next()? {
                    Token::Sign('}') => break,
                    Token::Text(module) => entries.push(Entry::read(module, &mut tokens)?),
                    _ => return Err(tokens.wrong("a login module or `}`")),
                }
            }
            tokens.sign(';', "`;`")?;
            sections.insert(name, entries);
        }
    }

    /// The entries of a section.
    pub fn section(&self, name: &str) -> Option<&[Entry]> {
        self.0.get(name).map(Vec::as_slice)
    }
}
