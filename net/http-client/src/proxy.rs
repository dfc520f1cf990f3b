//! Chooses the proxy for a URL: from the JVM's system properties, or else from the variables that curl reads.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use security::jvm;
use security::settings::{Settings, text};
use ureq::{Proxy, ProxyProtocol};

use crate::{Error, Url};

const VARIABLES: [&str; 8] = [
    "http_proxy",
    "HTTP_PROXY",
    "https_proxy",
    "HTTPS_PROXY",
    "all_proxy",
    "ALL_PROXY",
    "no_proxy",
    "NO_PROXY",
];

/// The proxy settings of an environment. An invalid one fails only the requests that would use it.
#[derive(Clone, Default)]
pub struct Proxies(BTreeMap<&'static str, String>);

impl Proxies {
    /// Those of this process.
    pub fn from_env() -> Proxies {
        Proxies::read(&|name| std::env::var(name).ok())
    }

    /// Those of the given variables.
    pub fn read(environment: Settings<'_>) -> Proxies {
        let names = VARIABLES.into_iter().chain(jvm::OPTION_VARIABLES);
        Proxies(
            names
                .filter_map(|name| Some((name, text(environment, name)?)))
                .collect(),
        )
    }

    pub(crate) fn select(&self, url: &Url) -> Result<Option<Proxy>, Error> {
        let host = url.host().trim_end_matches('.').to_ascii_lowercase();
        let excluded = self.property("http.nonProxyHosts");
        // As in Java, only an empty list sends local requests through the proxy.
        let is_local = url.is_loopback() || url.ip().is_some_and(|it| it.is_unspecified());
        if is_local && excluded.as_deref() != Some("")
            || excluded.is_some_and(|list| is_in_non_proxy_hosts(&list, &host))
        {
            return Ok(None);
        }
        let (scheme, port) = if url.is_https() {
            ("https", 443)
        } else {
            ("http", 80)
        };
        let of_jvm = self
            .of_properties(&format!("{scheme}.proxy"), ProxyProtocol::Http, port)
            .or_else(|| self.of_properties("proxy", ProxyProtocol::Http, port))
            .or_else(|| self.of_properties("socksProxy", ProxyProtocol::Socks5h, 1080));
        let of_variables = || match self.variable("no_proxy") {
            Some((_, list)) if is_in_no_proxy(list, &host, url) => None,
            _ => self.of_variables(scheme),
        };
        of_jvm.or_else(of_variables).transpose()
    }

    fn property(&self, name: &str) -> Option<String> {
        jvm::property(&|variable| self.0.get(variable).cloned(), name)
    }

    fn variable(&self, name: &str) -> Option<(&str, &str)> {
        let found = self
            .0
            .get_key_value(name)
            .or_else(|| self.0.get_key_value(&*name.to_ascii_uppercase()));
        found.map(|(name, value)| (*name, value.as_str()))
    }

    fn of_properties(
        &self,
        prefix: &str,
        protocol: ProxyProtocol,
        default_port: u16,
    ) -> Option<Result<Proxy, Error>> {
        let part = |name: &str| {
            self.property(&format!("{prefix}{name}"))
                .filter(|it| !it.is_empty())
        };
        let host = part("Host")?;
        let mut builder = match host.parse() {
            Ok(IpAddr::V6(_)) => Proxy::builder(protocol).host(&format!("[{host}]")),
            _ => Proxy::builder(protocol).host(&host),
        };
        if let Some(user) = part("User") {
            builder = builder
                .username(&user)
                .password(&part("Password").unwrap_or_default());
        }
        let port = part("Port").map_or(Some(default_port), |it| it.parse().ok());
        let proxy = port.and_then(|port| builder.port(port).build().ok());
        Some(proxy.ok_or_else(|| {
            Error::Config(format!(
                "-D{prefix}Host must be a host without a scheme or a port, and -D{prefix}Port a port"
            ))
        }))
    }

    fn of_variables(&self, scheme: &str) -> Option<Result<Proxy, Error>> {
        let (name, value) = self
            .variable(&format!("{scheme}_proxy"))
            .or_else(|| self.variable("all_proxy"))?;
        // Catches an invalid port, and a password with a bare `/`, whose user name would be taken for the host.
        let is_whole = |proxy: &Proxy| {
            let address = value.rsplit('@').next().unwrap_or_default().trim_end_matches('/');
            address.ends_with(proxy.host())
                || address.ends_with(&format!("{}:{}", proxy.host(), proxy.port()))
        };
        Some(Proxy::new(value).ok().filter(is_whole).ok_or_else(|| {
            Error::Config(format!(
                "{name} must be scheme://[user:password@]host[:port], with http, https or socks5 as the scheme and \
                 a percent-encoded password"
            ))
        }))
    }
}

/// Java's syntax: `|` between patterns, which may start or end with `*`.
fn is_in_non_proxy_hosts(list: &str, host: &str) -> bool {
    list.to_ascii_lowercase().split('|').any(|pattern| {
        let fixed = pattern.trim_matches(['*', '[', ']']);
        match (pattern.starts_with('*'), pattern.ends_with('*')) {
            (true, true) => host.contains(fixed),
            (true, false) => host.ends_with(fixed),
            (false, true) => host.starts_with(fixed),
            (false, false) => host == fixed,
        }
    })
}

/// Domains with their subdomains, addresses, CIDR ranges or `*`. `ureq` matches neither ranges nor ports.
fn is_in_no_proxy(list: &str, host: &str, url: &Url) -> bool {
    let port = format!(":{}", url.port());
    list.to_ascii_lowercase().split([',', ' ']).any(|entry| {
        let name = entry
            .strip_suffix(&port)
            .unwrap_or(entry)
            .trim_matches(['*', '.', '[', ']']);
        let is_listed = match url.ip() {
            Some(ip) => name.parse() == Ok(ip) || name.parse().is_ok_and(|range: IpNet| range.contains(&ip)),
            None => host
                .strip_suffix(name)
                .is_some_and(|rest| rest.is_empty() || rest.ends_with('.')),
        };
        is_listed || entry == "*"
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Opens no connection. `environment` is `NAME=value`, separated by semicolons.
    fn selected(environment: &str, url: &str) -> String {
        let value = |name: &str| {
            environment
                .split(';')
                .find_map(|it| it.strip_prefix(name)?.strip_prefix('='))
        };
        match Proxies::read(&|name| value(name).map(str::to_owned)).select(&Url::parse(url).unwrap()) {
            Ok(Some(proxy)) => format!("{} {}:{}", proxy.protocol(), proxy.host(), proxy.port()),
            Ok(None) => "direct".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn properties_come_before_variables_and_each_scheme_has_its_own() {
        for (environment, expected) in [
            ("http_proxy=p:1;KAFKA_OPTS=-Dhttp.proxyHost=j", "direct"),
            ("HTTPS_PROXY=http://u:x@p:1/;https_proxy=", "HTTP p:1"),
            ("HTTPS_PROXY=p:1;https_proxy=q:2;all_proxy=r", "HTTP q:2"),
            ("ALL_PROXY=socks5h://p", "SOCKS5h p:1080"),
            ("https_proxy=p;no_proxy=*", "direct"),
            ("https_proxy=p;KAFKA_OPTS=-Dhttps.proxyHost=j", "HTTP j:443"),
            ("no_proxy=*;KAFKA_OPTS=-DproxyHost=j -DproxyPort=3", "HTTP j:3"),
            ("JAVA_TOOL_OPTIONS=-DsocksProxyHost=::1", "SOCKS5h [::1]:1080"),
        ] {
            assert_eq!(selected(environment, "https://a.test"), expected, "{environment}");
        }
    }

    #[test]
    fn loopback_and_excluded_hosts_are_reached_directly() {
        for environment in [
            "http_proxy=p;NO_PROXY=Corp.test, .svc,192.0.2.0/25,one:81,2001:db8::1,",
            "KAFKA_OPTS=-Dhttp.proxyHost=p -Dhttp.nonProxyHosts='*.Corp.test|*.svc|192.0.2.1*|one|[2001:db8::1]'",
        ] {
            for (hosts, expected) in [
                ("LOCALHOST 127.0.0.2 [::1] 0.0.0.0", "direct"),
                ("a.corp.test A.b.svc. 192.0.2.10 one:81 [2001:db8::1]", "direct"),
                ("acorp.test 192.0.2.200 none:81 localhost.test", "HTTP p:80"),
            ] {
                for host in hosts.split(' ') {
                    assert_eq!(
                        selected(environment, &format!("http://{host}")),
                        expected,
                        "{host}"
                    );
                }
            }
        }
    }

    #[test]
    fn an_invalid_setting_is_named_without_its_value() {
        for (environment, name) in [
            ("HTTP_PROXY=ftp://u:sesame@p", "HTTP_PROXY must"),
            ("http_proxy=http://u:1/sesame@p:1", "http_proxy must"),
            ("all_proxy=http://p:99999", "all_proxy must"),
            ("KAFKA_OPTS=-Dhttp.proxyHost=http://p", "-Dhttp.proxyHost"),
            (
                "KAFKA_OPTS=-Dhttp.proxyHost=p -Dhttp.proxyPort=x",
                "-Dhttp.proxyPort",
            ),
        ] {
            let error = selected(environment, "http://a.test");
            assert!(error.contains(name) && !error.contains("sesame"), "{error}");
            assert_eq!(selected(environment, "http://localhost"), "direct");
        }
    }
}
