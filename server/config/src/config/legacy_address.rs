//! `host.name`, `port` and their advertised forms, which Kafka used until 3.0 where `listeners` was not set.

use super::given::Given;

impl Given {
    /// The `listeners` and `advertised.listeners` that those keys stand for, unless they are set.
    pub(super) fn legacy_listeners(&self) -> Vec<(&'static str, String)> {
        let endpoint = |host: Option<&str>, port: Option<&str>| {
            let (host, port) = (host.unwrap_or_default(), port.unwrap_or("9092"));
            match host.contains(':') && !host.starts_with('[') {
                true => format!("PLAINTEXT://[{host}]:{port}"),
                false => format!("PLAINTEXT://{host}:{port}"),
            }
        };
        // Kubernetes sets KAFKA_PORT=tcp://... for a service called kafka.
        let port = self.non_empty("port").filter(|it| !it.starts_with("tcp://"));
        let host = self.non_empty("host.name");
        let mut found = Vec::new();
        let own = self.non_empty("listeners");
        if own.is_none() && host.or(port).is_some() {
            found.push(("listeners", endpoint(host, port)));
        }
        let advertised = (
            self.non_empty("advertised.host.name"),
            self.non_empty("advertised.port"),
        );
        let plaintext = self
            .items("listeners")
            .find_map(|it| it.strip_prefix("PLAINTEXT://")?.rsplit_once(':'));
        if advertised != (None, None)
            && self.non_empty("advertised.listeners").is_none()
            && own.is_some() == plaintext.is_some()
        {
            let (bound_host, bound_port) = plaintext.unzip();
            let host = advertised.0.or(bound_host).or(host).filter(|it| *it != "0.0.0.0");
            found.push((
                "advertised.listeners",
                endpoint(host, advertised.1.or(bound_port).or(port)),
            ));
        }
        found
    }
}
