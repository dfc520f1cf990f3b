//! Bootstrap addresses as Kafka's clients read them. A scheme is a listener's name: it never selects the security protocol.

use security::SecurityProtocol;

use crate::ClientError;

/// The `host:port` of `host:port` or `NAME://host:port`.
pub(crate) fn host_and_port(address: &str, protocol: SecurityProtocol) -> Result<String, ClientError> {
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let is_valid = rest
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok())
        && !rest.contains(|it: char| it.is_whitespace() || "/;\"'".contains(it))
        && scheme
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "-%._".contains(it));
    if !is_valid {
        return Err(ClientError::refused(format!(
            "invalid broker address `{address}`: expected host:port, such as localhost:9092"
        )));
    }
    if SecurityProtocol::from_name(scheme).is_some_and(|named| named != protocol) {
        tracing::warn!(
            "the scheme of {address} is ignored; set security.protocol={scheme} to use that protocol"
        );
    }
    Ok(rest.to_owned())
}

#[cfg(test)]
mod tests {
    use crate::Client;

    #[test]
    fn a_listener_name_before_an_address_is_ignored() {
        let client = Client::of("PLAINTEXT://a:1, SASL_SSL://[::1]:2,in-side://c:3,d:4").unwrap();
        assert_eq!(
            client.config().bootstrap_servers,
            ["a:1", "[::1]:2", "c:3", "d:4"]
        );
    }

    #[test]
    fn a_list_without_commas_is_refused_before_any_connection() {
        for servers in ["a:1 b:2", "a:1;b:2", "a:1 SSL://b:2", "SSL://a"] {
            assert!(Client::of(servers).unwrap_err().to_string().contains(servers));
        }
    }
}
