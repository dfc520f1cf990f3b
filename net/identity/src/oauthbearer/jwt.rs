//! A signed token (RFC 7515, 7519), and what its claims have to say. No reason quotes a token.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use security::Authenticated;
use serde_json::Value;

use super::jwks::{KeySet, Unsigned};
use crate::fresh::Fresh;
use crate::settings::{SettingError, Settings, is_true, list, number, text, wrong};

const TOKEN_BYTES_MAX: usize = 65_536;
const MALFORMED: &str = "the token is not a signed JWT";

fn object(part: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?)
        .ok()
        .filter(Value::is_object)
}

fn time_ms(claim: &Value) -> Option<i64> {
    claim.as_f64().map(|seconds| (seconds * 1000.0) as i64)
}

/// When a token says that it ends, for a client, who has no keys and need not believe it.
pub(super) fn stated_end_ms(token: &str) -> Option<i64> {
    time_ms(&object(token.split('.').nth(1)?)?["exp"])
}

/// The claims of a token that one of the keys has signed. They are not parsed before that is known.
pub(super) fn verified_claims(token: &str, keys: &Fresh<KeySet>) -> Result<Value, &'static str> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err("the token is larger than 64 KiB");
    }
    let (signed, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
    let (header, claims) = signed.split_once('.').ok_or(MALFORMED)?;
    let header = object(header).ok_or(MALFORMED)?;
    if header.get("crit").is_some() {
        return Err("the token has an unsupported `crit` header");
    }
    let signature = URL_SAFE_NO_PAD.decode(signature).map_err(|_| MALFORMED)?;
    match keys.get().verify(&header, signed.as_bytes(), &signature) {
        Ok(()) => object(claims).ok_or(MALFORMED),
        Err(Unsigned::Algorithm) => Err(
            "unsupported token algorithm; expected RS256, RS384, RS512, PS256, PS384, PS512, ES256 \
                 or ES384",
        ),
        Err(Unsigned::UnknownKey) => {
            keys.hurry();
            Err("the token's signing key is not in the JWKS; a refresh is scheduled")
        }
        Err(Unsigned::Signature) => Err("the token's signature is invalid"),
    }
}

/// What claims are held to.
pub(super) struct Expected {
    issuer: Option<String>,
    audiences: Vec<String>,
    subject_claim: String,
    skew_ms: i64,
}

impl Expected {
    pub(super) fn read(settings: Settings<'_>) -> Result<Expected, SettingError> {
        let issuer = text(settings, "sasl.oauthbearer.expected.issuer");
        let audiences = list(settings, "sasl.oauthbearer.expected.audience");
        for (what, is_missing) in [("issuer", issuer.is_none()), ("audience", audiences.is_empty())] {
            let waiver = format!("sasl.oauthbearer.allow.unverified.{what}");
            if is_missing && !is_true(settings, &waiver) {
                let problem = format!(
                    "required to reject tokens issued for other services; set it, or set {waiver}=true"
                );
                return Err(wrong(&format!("sasl.oauthbearer.expected.{what}"), problem));
            }
        }
        Ok(Expected {
            issuer,
            audiences,
            subject_claim: text(settings, "sasl.oauthbearer.sub.claim.name")
                .unwrap_or_else(|| "sub".to_owned()),
            skew_ms: i64::from(number(settings, "sasl.oauthbearer.clock.skew.seconds", 30)?) * 1000,
        })
    }

    pub(super) fn judge(&self, claims: &Value, now_ms: i64) -> Result<Authenticated, &'static str> {
        if self.issuer.as_ref().is_some_and(|it| claims["iss"] != *it) {
            return Err("the token's issuer does not match sasl.oauthbearer.expected.issuer");
        }
        let named = claims["aud"]
            .as_array()
            .map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        if !self.audiences.is_empty()
            && !self
                .audiences
                .iter()
                .any(|ours| named.iter().any(|it| it == ours))
        {
            return Err("the token's audience does not match sasl.oauthbearer.expected.audience");
        }
        time_ms(&claims["iat"]).ok_or("the token has no valid `iat` claim")?;
        let ends_ms = time_ms(&claims["exp"]).ok_or("the token has no valid `exp` claim")?;
        let last_ms = ends_ms.saturating_add(self.skew_ms);
        if now_ms >= last_ms {
            return Err("the token has expired");
        }
        let has_begun = |it| time_ms(it).is_some_and(|ms| ms <= now_ms.saturating_add(self.skew_ms));
        if !claims.get("nbf").is_none_or(has_begun) {
            return Err("the token is not valid yet");
        }
        let name = claims[&self.subject_claim].as_str();
        let name = name.filter(|it| !it.trim().is_empty() && !it.contains(char::is_control));
        Ok(Authenticated {
            name: name
                .ok_or("the token has no valid subject claim (sasl.oauthbearer.sub.claim.name)")?
                .to_owned(),
            by_token: false,
            // A session does not end before it begins.
            expires_ms: Some(if ends_ms > now_ms { ends_ms } else { last_ms }),
        })
    }
}
