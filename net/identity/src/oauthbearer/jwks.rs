//! A provider's public keys (RFC 7517), and the only algorithms that a token may name (RFC 7518).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{
    self, EcdsaVerificationAlgorithm, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde_json::Value;

/// A token that names no key is tried against so many: each try costs.
const TRIES_MAX: usize = 4;

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static RsaParameters),
    Ecdsa(&'static str, &'static EcdsaVerificationAlgorithm),
}

fn algorithm(name: &str) -> Option<Algorithm> {
    Some(match name {
        "RS256" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        "RS384" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        "RS512" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        "PS256" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
        "PS384" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
        "PS512" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
        "ES256" => Algorithm::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED),
        "ES384" => Algorithm::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED),
        _ => return None,
    })
}

enum Material {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    Point(&'static str, Vec<u8>),
}

struct Key {
    id: Option<String>,
    /// The only one it is for, if it says so.
    algorithm: Option<String>,
    material: Material,
}

impl Key {
    /// `None` for one that is not for signatures, or of a kind that is not taken.
    fn read(json: &Value) -> Option<Key> {
        let verifies = |it: &Value| {
            it.as_array()
                .is_some_and(|all| all.iter().any(|it| it == "verify"))
        };
        if json.get("use").is_some_and(|it| it != "sig") || !json.get("key_ops").is_none_or(verifies) {
            return None;
        }
        let number = |name: &str| {
            let bytes = URL_SAFE_NO_PAD
                .decode(json[name].as_str()?.trim_end_matches('='))
                .ok()?;
            Some(bytes.into_iter().skip_while(|it| *it == 0).collect::<Vec<u8>>())
        };
        let point = |curve, width: usize| {
            let (x, y) = (number("x")?, number("y")?);
            let zeros = |of: &[u8]| Some(vec![0; width.checked_sub(of.len())?]);
            Some(Material::Point(
                curve,
                [vec![4], zeros(&x)?, x, zeros(&y)?, y].concat(),
            ))
        };
        let material = match (json["kty"].as_str()?, json["crv"].as_str()) {
            ("RSA", _) => Material::Rsa(RsaPublicKeyComponents {
                n: number("n").filter(|it| it.len() >= 256)?,
                e: number("e")?,
            }),
            ("EC", Some("P-256")) => point("P-256", 32)?,
            ("EC", Some("P-384")) => point("P-384", 48)?,
            _ => return None,
        };
        let text = |name: &str| json[name].as_str().map(str::to_owned);
        Some(Key {
            id: text("kid"),
            algorithm: text("alg"),
            material,
        })
    }

    /// `None` where key and algorithm are not of one kind.
    fn verifies(&self, algorithm: Algorithm, signed: &[u8], signature: &[u8]) -> Option<bool> {
        match (&self.material, algorithm) {
            (Material::Rsa(key), Algorithm::Rsa(how)) => Some(key.verify(how, signed, signature).is_ok()),
            (Material::Point(curve, point), Algorithm::Ecdsa(wanted, how)) if *curve == wanted => Some(
                UnparsedPublicKey::new(how, point)
                    .verify(signed, signature)
                    .is_ok(),
            ),
            _ => None,
        }
    }
}

/// Why a signature does not count.
pub(super) enum Unsigned {
    Algorithm,
    UnknownKey,
    Signature,
}

pub(super) struct KeySet(Vec<Key>);

impl KeySet {
    /// The error quotes nothing: the URL may name any file.
    pub(super) fn read(bytes: &[u8]) -> Result<KeySet, String> {
        let json: Value = serde_json::from_slice(bytes).unwrap_or_default();
        let keys = json["keys"]
            .as_array()
            .ok_or("invalid JWKS: expected JSON with a `keys` array")?;
        Ok(KeySet(keys.iter().filter_map(Key::read).collect()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Of the header only `alg` and `kid` count: keys or addresses that a token brings along are nobody's word.
    pub(super) fn verify(&self, header: &Value, signed: &[u8], signature: &[u8]) -> Result<(), Unsigned> {
        let name = header["alg"].as_str().unwrap_or_default();
        let algorithm = algorithm(name).ok_or(Unsigned::Algorithm)?;
        let id = header["kid"].as_str();
        let mut verdicts = (self.0.iter())
            .filter(|key| id.is_none() || key.id.as_deref() == id)
            .filter(|key| key.algorithm.as_ref().is_none_or(|it| it == name))
            .filter_map(|key| key.verifies(algorithm, signed, signature))
            .take(TRIES_MAX);
        match verdicts.next() {
            None => Err(Unsigned::UnknownKey),
            Some(first) if first || verdicts.any(|it| it) => Ok(()),
            Some(_) => Err(Unsigned::Signature),
        }
    }
}
