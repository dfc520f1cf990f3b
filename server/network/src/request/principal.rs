//! The principal of a forwarded request (KIP-590). Kafka: `KafkaPrincipalSerde`.

use broker_config::ANONYMOUS;
use bytes::Bytes;
use wire::internal::principal::DefaultPrincipalData;
use wire::internal::{from_versioned_bytes, to_versioned_bytes};

use super::Proof;

/// A principal in the form of Apache Kafka's `DefaultPrincipalData`: version 0 with type, name and whether a token was
/// shown.
pub fn principal_data(principal: &str, proof: Proof) -> Bytes {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    let data = DefaultPrincipalData {
        r#type: kind.into(),
        name: name.into(),
        token_authenticated: proof == Proof::Token,
    };
    // Only a name that no string holds can fail, and the controller refuses what is empty.
    to_versioned_bytes(&data, 0).unwrap_or_default()
}

/// Nothing that comes this way is ever taken for this node itself.
pub fn read_principal(data: Bytes) -> Option<(String, Proof)> {
    let (_, data) = from_versioned_bytes::<DefaultPrincipalData>(data).ok()?;
    let principal = format!("{}:{}", data.r#type, data.name);
    let proof = match data.token_authenticated {
        false if principal == ANONYMOUS => Proof::None,
        false => Proof::Own,
        true => Proof::Token,
    };
    Some((principal, proof))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_principal_comes_back_as_it_went() {
        let long = format!("User:{}", "n".repeat(300));
        for (principal, proof) in [
            (ANONYMOUS, Proof::None),
            ("User:", Proof::Own),
            ("Group:a:b", Proof::Token),
            (&*long, Proof::Own),
        ] {
            let read = read_principal(principal_data(principal, proof));
            assert_eq!(read, Some((principal.to_owned(), proof)));
        }
        let read = read_principal(principal_data(ANONYMOUS, Proof::ThisNode));
        assert_eq!(read, Some((ANONYMOUS.to_owned(), Proof::None)));
        // As Apache Kafka writes it.
        assert_eq!(
            &*principal_data("User:ANONYMOUS", Proof::None),
            b"\0\0\x05User\x0aANONYMOUS\0\0"
        );
        for damaged in [
            &b""[..],
            b"\0",
            b"\0\0\x05Use",
            b"\0\0\xff\xff\xff\xff\xff\xff",
            b"\0\x01\x01\x01",
        ] {
            assert_eq!(read_principal(Bytes::copy_from_slice(damaged)), None);
        }
    }
}
