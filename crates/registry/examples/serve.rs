//! A registry on a cluster in memory, until it is killed. Prints the registry's URL, then the brokers' addresses.
//!
//! With the addresses of other brokers as its argument, it serves on those.

use std::error::Error;

use registry::Registry;
use test_cluster::TestCluster;
use web::testing::Served;
use web::{Cluster, Service, Settings};

fn main() -> Result<(), Box<dyn Error>> {
    let (bootstrap, _brokers) = match std::env::args().nth(1) {
        Some(bootstrap) => (bootstrap, None),
        None => TestCluster::start().map(|it| (it.bootstrap_servers(), Some(it)))?,
    };
    let cluster = Cluster::open(&bootstrap);
    let router = registry::router(Registry::new(cluster.clone()));
    let served = Served::start_with(Settings::default(), cluster, vec![(Service::Registry, router)]);
    println!("{}\n{bootstrap}", served.url());
    loop {
        std::thread::park();
    }
}
