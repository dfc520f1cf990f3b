//! A registry on a cluster in memory, until it is killed. Prints the registry's URL, then the brokers' addresses.

use std::error::Error;

use registry::Registry;
use test_cluster::TestCluster;
use web::testing::Served;
use web::{Cluster, Service, Settings};

fn main() -> Result<(), Box<dyn Error>> {
    let brokers = TestCluster::start()?;
    let cluster = Cluster::open(&brokers.bootstrap_servers());
    let router = registry::router(Registry::new(cluster.clone()));
    let served = Served::start_with(Settings::default(), cluster, vec![(Service::Registry, router)]);
    println!("{}\n{}", served.url(), brokers.bootstrap_servers());
    loop {
        std::thread::park();
    }
}
