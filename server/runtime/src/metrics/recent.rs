//! How things went in the last minute: times of requests, and how much of their time threads were idle.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Instant;

use wire::api::ApiKey;

use super::page::Page;
use super::requests::TimesThen;
use super::{Metrics, process};

/// So many looks are kept: a minute of them.
const LOOKS: usize = 5;
const QUANTILES: [(&str, f64); 4] = [("0.5", 0.5), ("0.95", 0.95), ("0.99", 0.99), ("0.999", 0.999)];

/// What was seen at a moment.
#[derive(Debug)]
struct Look {
    at: Instant,
    requests: Vec<(ApiKey, TimesThen)>,
    handlers_busy_us: u64,
    network_busy_us: u64,
}

impl Look {
    fn of(metrics: &Metrics) -> Look {
        let requests = ApiKey::ALL.iter().filter_map(|api| {
            let times = metrics.requests.of(*api)?.now();
            (times.count() > 0).then_some((*api, times))
        });
        Look {
            at: Instant::now(),
            requests: requests.collect(),
            handlers_busy_us: metrics.handlers_busy_us.load(Ordering::Relaxed),
            network_busy_us: process::cpu_us_of_threads("network-"),
        }
    }
}

/// The last looks, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Recent {
    looks: VecDeque<Look>,
}

impl Recent {
    pub(crate) fn look(&mut self, metrics: &Metrics) {
        if self.looks.len() >= LOOKS {
            self.looks.pop_front();
        }
        self.looks.push_back(Look::of(metrics));
    }
}

pub fn write(page: &mut Page, metrics: &Metrics, network_threads: usize, io_threads: usize) {
    let now = Look::of(metrics);
    let recent = metrics.recent.lock();
    let Some(then) = recent.looks.front() else { return };
    let mut times = page.gauges(
        "kafka_network_requestmetrics_totaltimems",
        "Time from receiving a request to its response, in milliseconds, over the last minute.",
    );
    for (api, all) in &now.requests {
        let before = then.requests.iter().find(|(known, _)| known == api);
        let lately = before.map_or_else(|| all.clone(), |(_, before)| all.since(before));
        for (label, share) in QUANTILES {
            if let Some(ms) = lately.quantile_ms(share) {
                times.add(&[("request", api.name()), ("quantile", label)], ms);
            }
        }
    }
    let elapsed_us = now.at.duration_since(then.at).as_micros() as f64;
    let idle = |busy_us: u64, threads: usize| {
        let share = busy_us as f64 / (elapsed_us * threads.max(1) as f64).max(1.0);
        (1.0 - share).clamp(0.0, 1.0)
    };
    page.gauge(
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "The fraction of the last minute that network threads were idle, from 0 to 1.",
        idle(
            now.network_busy_us.saturating_sub(then.network_busy_us),
            network_threads,
        ),
    );
    page.gauge(
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        "The fraction of the last minute that request handler threads were idle, from 0 to 1.",
        idle(
            now.handlers_busy_us.saturating_sub(then.handlers_busy_us),
            io_threads,
        ),
    );
}
