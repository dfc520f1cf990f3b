//! The console, the schema registry and the REST proxy beside a node (`docs/design/services.md`), and
//! `gracchus console` without one.
//!
//! A node that serves none of them has no thread for them, until a topic wants its records' schemas checked.

pub mod alone;
mod events;
mod report;

use std::sync::Arc;

use anyhow::Context as _;
use broker::Inside;
use broker::config::{NodeConfig, Properties, WebConfig, WebListener};
use client::{ClientConfig, apply_settings};
use registry::Registry;
use tokio::sync::{mpsc, oneshot};
use web::{Address, Cluster, Listener, Server, Service, SignIn, Site};

use self::report::Watch;

/// Where nobody has chosen a port, if it is free.
pub(crate) const PORT: u16 = 8080;

const ALL: [Service; 3] = [Service::Console, Service::Registry, Service::Rest];

/// More produces than this that wait for the registry are told to come again.
const QUESTIONS_MAX: usize = 1024;

/// The ports of the services: taken before the node starts, so that one in use costs nothing.
#[derive(Debug, Default)]
pub(crate) struct Ports(Vec<(Listener, Vec<Service>)>);

impl Ports {
    /// Those that the settings name; the same address is one port.
    pub(crate) fn of(config: &WebConfig) -> anyhow::Result<Ports> {
        let (mut ports, mut asked) = (Ports::default(), Vec::<&WebListener>::new());
        let all = [&config.console, &config.registry, &config.rest].into_iter();
        for ((wanted, service), key) in all.zip(ALL).zip(WebConfig::KEYS) {
            let Some(wanted) = wanted else { continue };
            match asked.iter().zip(&mut ports.0).find(|(it, _)| **it == wanted) {
                Some((_, (_, services))) => services.push(service),
                None => {
                    let WebListener { has_tls, host, port } = wanted.clone();
                    let listener = Listener::bind(&Address { has_tls, host, port }).context(key)?;
                    ports.0.push((listener, vec![service]));
                    asked.push(wanted);
                }
            }
        }
        Ok(ports)
    }

    /// Serves there all that has no port yet. Without a port of somebody's choice: [`PORT`], or any that is free.
    /// The REST proxy knows no masks, and would show all to who opens the console: with any, it has to be asked for.
    pub(crate) fn add_others(
        &mut self,
        mut address: Address,
        port: Option<u16>,
        masks: &[String],
    ) -> anyhow::Result<()> {
        let has_port = |service: &Service| self.0.iter().any(|(_, services)| services.contains(service));
        let is_wanted = |service: &Service| *service != Service::Rest || masks.is_empty();
        let others: Vec<Service> = ALL
            .into_iter()
            .filter(|it| !has_port(it) && is_wanted(it))
            .collect();
        if others.is_empty() {
            return Ok(());
        }
        address.port = port.unwrap_or(PORT);
        let listener = match Listener::bind(&address) {
            Err(_) if port.is_none() => Listener::bind(&Address { port: 0, ..address }),
            bound => bound,
        };
        self.0.push((listener?, others));
        Ok(())
    }

    /// What is served where, a line for each port.
    pub(crate) fn lines(&self) -> Vec<String> {
        let line = |(listener, services): &(Listener, Vec<Service>)| {
            let names = services.iter().map(|service| match service {
                Service::Console => "console",
                Service::Registry => "schema registry",
                Service::Rest => "REST proxy",
            });
            format!(
                "{}: {}",
                gracchus_terminal::output::joined(names, ", "),
                url(listener)
            )
        };
        self.0.iter().map(line).collect()
    }

    fn of_registry(&self) -> Option<&Listener> {
        let found = self
            .0
            .iter()
            .find(|(_, services)| services.contains(&Service::Registry));
        found.map(|(listener, _)| listener)
    }

    fn serve(
        self,
        settings: web::Settings,
        cluster: Cluster,
        mut console: console::Settings,
    ) -> anyhow::Result<Started> {
        console.registry_url = self.of_registry().map(url);
        let registry = Registry::new(cluster.clone());
        let router = |service| match service {
            Service::Console => console::router(console.clone(), cluster.clone(), registry.clone()),
            Service::Registry => registry::router(registry.clone()),
            Service::Rest => rest::router(cluster.clone(), registry.clone()),
        };
        let sites = self.0.into_iter().map(|(listener, services)| Site {
            listener,
            services: services.into_iter().map(|it| (it, router(it))).collect(),
        });
        let server = Server::start(settings, cluster.clone(), sites.collect())?;
        Ok(Started { registry, server })
    }
}

/// As one opens it on this machine.
fn url(listener: &Listener) -> String {
    let mut address = listener.address().clone();
    if matches!(&*address.host, "0.0.0.0" | "::") {
        "localhost".clone_into(&mut address.host);
    }
    address.to_string()
}

struct Started {
    registry: Registry,
    server: Server,
}

/// The services of a node that runs. They end when this is dropped, which is to be before the node stops.
pub(crate) struct Beside {
    inside: Inside,
    watch: Arc<Watch>,
    started: Option<Started>,
    questions: mpsc::Receiver<(String, i32, oneshot::Sender<bool>)>,
}

impl Beside {
    pub(crate) fn start(ports: Ports, inside: Inside) -> anyhow::Result<Beside> {
        let (ask, questions) = mpsc::channel(QUESTIONS_MAX);
        inside.ask_for_schemas(Box::new(move |subject, id, tell| {
            drop(ask.try_send((subject, id, tell)))
        }));
        let schema_registry = ports.of_registry().map(|it| it.address().to_string());
        let watch = Arc::new(Watch::new(inside.clone(), views::Services { schema_registry }));
        let reporting = watch.clone();
        inside.serve_reports(Box::new(move |name, is_visible| reporting.json(name, is_visible)));
        let started = (!ports.0.is_empty())
            .then(|| start(ports, &inside, watch.clone()))
            .transpose()?;
        Ok(Beside {
            watch,
            inside,
            started,
            questions,
        })
    }

    /// Never returns. A broker without a console samples its metrics too, for the consoles of the others.
    pub(crate) async fn run(self) -> std::ops::ControlFlow<()> {
        tokio::join!(self.watch.clone().keep_looking(), self.validate_schemas()).1
    }

    /// Passes on what the broker asks the registry.
    async fn validate_schemas(mut self) -> std::ops::ControlFlow<()> {
        while let Some((subject, id, mut tell)) = self.questions.recv().await {
            if self.started.is_none() {
                let told = |error: &anyhow::Error| tracing::error!("cannot validate schemas: {error:#}");
                self.started = start(Ports::default(), &self.inside, self.watch.clone())
                    .inspect_err(told)
                    .ok();
            }
            let Some(Started { registry, server }) = &self.started else {
                continue;
            };
            let registry = registry.clone();
            server.runtime().spawn(async move {
                tokio::select! {
                    () = tell.closed() => {}
                    has = registry.subject_has(&subject, id) => match has {
                        Ok(has) => drop(tell.send(has)),
                        Err(why) => tracing::debug!("cannot read the schemas of subject {subject}: {why}"),
                    },
                }
            });
        }
        std::future::pending().await
    }
}

fn start(ports: Ports, inside: &Inside, watch: Arc<Watch>) -> anyhow::Result<Started> {
    let config = inside.config();
    let has_tls = ports.0.iter().any(|(listener, _)| listener.address().has_tls);
    let certificate = has_tls.then(|| inside.certificate()).transpose();
    let settings = web::Settings {
        hosts: config.web.hosts.clone(),
        is_insecure: config.web.is_insecure,
        certificate: certificate.map_err(anyhow::Error::msg).context("https")?,
        gives_way: true,
        ..web::Settings::default()
    };
    let own = client_config(&inside.own_client())?;
    let cluster = match ports.0.is_empty() {
        true => Cluster::new(own, SignIn::Nobody)?,
        false => for_callers(own, config, inside)?,
    };
    let console = console::Settings {
        masks: config.web.masks.clone(),
        node: Some(Arc::new(move || watch.report())),
        ..console::Settings::default()
    };
    ports.serve(settings, cluster, console)
}

/// Callers are never who `own` is: their settings have nothing of this node's.
fn for_callers(own: ClientConfig, config: &NodeConfig, inside: &Inside) -> anyhow::Result<Cluster> {
    let name = &config.web_callers().map_err(anyhow::Error::msg)?.endpoint.name;
    let callers = client_config(&inside.strangers_client(name))?;
    let Some(served) = config.sasl.listeners.get(name) else {
        return Ok(Cluster::new(own, SignIn::Anonymous(callers))?);
    };
    let mechanisms = served.iter().map(|it| it.name.clone()).collect();
    let claim = served
        .iter()
        .find_map(|it| it.settings.get("sasl.oauthbearer.sub.claim.name"));
    let proxies: Result<Vec<_>, String> = config.web.trusted_proxies.iter().map(|it| it.parse()).collect();
    let cluster = Cluster::new(own, SignIn::Sasl { callers, mechanisms })?
        .with_trusted_proxies(&proxies.map_err(anyhow::Error::msg)?);
    Ok(cluster.with_name_claim(claim.map_or("sub", |it| it.expose().trim())))
}

fn client_config(settings: &Properties) -> anyhow::Result<ClientConfig> {
    let mut config = ClientConfig::default().client_id(Service::Registry.client_id());
    apply_settings(
        &mut [&mut config],
        settings.iter().map(|(key, value)| (&**key, &**value)),
    )?;
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_rest_proxy_comes_by_itself_beside_masks() {
        for (masks, has_proxy) in [(vec![], true), (vec!["pay:value".to_owned()], false)] {
            let (mut ports, address) = (Ports::default(), "localhost:0".parse().unwrap());
            ports.add_others(address, Some(0), &masks).unwrap();
            assert_eq!(ports.lines()[0].contains("REST"), has_proxy);
        }
    }
}
