//! A broker, a schema registry and the HTTP interface in one process, to try requests on. Prints its URL, and ends with
//! its standard input.

use registry::Registry;
use test_cluster::TestCluster;
use web::testing::Served;
use web::{Cluster, Service, Settings};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let nodes = TestCluster::start_with(1, &[("group.initial.rebalance.delay.ms", "3000")])?;
    let cluster = Cluster::open(&nodes.bootstrap_servers());
    let registry = Registry::new(cluster.clone());
    let services = vec![
        (Service::Registry, registry::router(registry.clone())),
        (Service::Rest, rest::router(cluster.clone(), registry)),
    ];
    let served = Served::start_with(Settings::default(), cluster, services);
    println!("{}", served.url());
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink())?;
    Ok(())
}
