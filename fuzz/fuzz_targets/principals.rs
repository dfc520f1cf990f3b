//! The rules that make a principal of a certificate's subject (`T`) or of a name of Kerberos (`K`): a name, then a rule a line.
//!
//! Their files are compiled in, so that no broker is built. Each execution compiles regular expressions, and is slow for it.

#![no_main]
#![expect(dead_code, reason = "whole files are compiled in for a part of each")]

#[path = "../../net/identity/src/gssapi/cipher.rs"]
mod cipher;
#[path = "../../net/identity/src/gssapi/der.rs"]
mod der;
#[path = "../../net/identity/src/gssapi/messages.rs"]
mod messages;
#[path = "../../server/config/src/secured/principal.rs"]
mod principal;
#[path = "../../net/identity/src/gssapi/rules.rs"]
mod rules;
#[path = "../../net/identity/src/system.rs"]
mod system;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    // A replacement may be as long as the product of rule and name.
    let text = String::from_utf8_lossy(&data[..data.len().min(256)]);
    let Some((name, written)) = text.split_once('\n') else { return };
    if let Some(name) = name.strip_prefix('T') {
        let made = principal::Rules::parse(written).ok().and_then(|rules| rules.principal(name));
        assert!(made.is_none_or(|it| it.starts_with("User:")));
    } else if let Some(name) = name.strip_prefix('K') {
        let written: Vec<String> = written.lines().map(str::to_owned).collect();
        if let (Ok(name), Ok(rules)) = (messages::Principal::parse(name, Some("R")), rules::Rules::read(&written, "R")) {
            let _ = rules.name_of(&name);
        }
    }
});
