//! Logins by SASL: what each listener offers, whom this node knows, and what strangers may use up.
//!
//! Knows no request: which frame of a connection is which message of a login is the matter of `service`'s gate.

mod accounts;
mod attempt;
mod failures;
mod mechanism;
mod token_index;

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::Semaphore;

pub use self::accounts::ScramAccounts;
pub(crate) use self::attempt::{Attempt, Session, Step, not_offered};
use self::failures::Failures;
use self::mechanism::Offered;
pub use self::token_index::TokenIndex;
use broker_config::running::Reconfigured;
use broker_config::{MechanismConfig, NodeConfig, SaslConfig};
use broker_network::audit::Audit;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;

/// The most steps of one listener's logins that take milliseconds at one time; a quarter of the cores where that is less.
const WORKERS_MAX: usize = 4;

/// What the logins of a node share.
pub struct Logins {
    offers: ArcSwap<Offers>,
    accounts: ScramAccounts,
    /// `connection.failed.authentication.delay.ms`.
    failure_delay_ms: i64,
    metrics: Arc<Metrics>,
    audit: Arc<Audit>,
    failures: Failures,
    log: LogLimit,
}

/// What the listeners offer, by their names.
#[derive(Default)]
pub struct Offers(BTreeMap<String, Offer>);

struct Offer {
    mechanisms: Vec<Arc<Offered>>,
    /// A listener's own: strangers at one do not keep nodes from logging in at another.
    workers: Arc<Semaphore>,
}

impl Offers {
    /// Makes the mechanisms of the listeners with these names ready, which may wait for others; those of the rest are made
    /// ready by their first login.
    pub fn open<'a>(config: &SaslConfig, names: impl Iterator<Item = &'a str>) -> Result<Offers, String> {
        let offers = Offers::default().become_as(config);
        let mut problems = Vec::new();
        for (name, offer) in names.filter_map(|name| offers.0.get_key_value(name)) {
            for offered in &offer.mechanisms {
                if let Err(problem) = offered.open() {
                    problems.push(format!("{} on listener {name}: {problem}", offered.config.name));
                }
            }
        }
        match problems.is_empty() {
            true => Ok(offers),
            false => Err(problems.join("; ")),
        }
    }

    /// Those of a configuration. What is as it was keeps what it has fetched and remembered.
    fn become_as(&self, config: &SaslConfig) -> Offers {
        let offer = |(name, mechanisms): (&String, &Vec<MechanismConfig>)| {
            let before = self.0.get(name);
            let offered = |config: &MechanismConfig| {
                let same = before.and_then(|it| it.mechanisms.iter().find(|it| it.config == *config));
                same.cloned()
                    .unwrap_or_else(|| Arc::new(Offered::new(config.clone())))
            };
            let offer = Offer {
                mechanisms: mechanisms.iter().map(offered).collect(),
                workers: before.map_or_else(workers, |it| it.workers.clone()),
            };
            (name.clone(), offer)
        };
        Offers(config.listeners.iter().map(offer).collect())
    }
}

fn workers() -> Arc<Semaphore> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Arc::new(Semaphore::new((cores / 4).clamp(1, WORKERS_MAX)))
}

impl Logins {
    pub fn new(
        config: &SaslConfig,
        offers: Offers,
        accounts: ScramAccounts,
        metrics: Arc<Metrics>,
        audit: Arc<Audit>,
    ) -> Logins {
        Logins {
            offers: ArcSwap::from_pointee(offers),
            accounts,
            failure_delay_ms: config.failure_delay_ms,
            metrics,
            audit,
            failures: Failures::new(config.failures_a_second),
            log: LogLimit::new(),
        }
    }

    /// The names of the mechanisms that a listener offers.
    pub(crate) fn mechanisms(&self, listener: &str) -> Vec<String> {
        let offers = self.offers.load_full();
        let offered = offers
            .0
            .get(listener)
            .map_or(&[][..], |offer| &offer.mechanisms[..]);
        offered
            .iter()
            .map(|offered| offered.config.name.clone())
            .collect()
    }

    /// One of them, and who does its costly steps.
    fn offered(&self, listener: &str, mechanism: &str) -> Option<(Arc<Offered>, Arc<Semaphore>)> {
        let offers = self.offers.load_full();
        let offer = offers.0.get(listener)?;
        let offered = offer.mechanisms.iter().find(|it| it.config.name == mechanism)?;
        Some((offered.clone(), offer.workers.clone()))
    }
}

impl Reconfigured for Logins {
    fn reconfigure(&self, now: &NodeConfig) {
        let offers = self.offers.load().become_as(&now.sasl);
        self.offers.store(Arc::new(offers));
    }
}
