//! Records what a broker answers to the scenario of `testkit::access`, where the steps are written down.
//!
//! `settings PORT DIR` prints the properties of a node on three ports from `PORT` on. `record PORT` plays against that node
//! and prints the rows; `answers PORT` prints each with its whole answer.

use std::net::SocketAddr;
use std::process::ExitCode;

use testkit::access;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let first = arguments.get(1).and_then(|port| port.parse::<u16>().ok());
    let ports = first.map(|first| [0, 1, 2].map(|step| first.saturating_add(step)));
    match (&arguments[..], ports) {
        (["settings", _, folder], Some(ports)) => {
            println!("process.roles=broker,controller\nnode.id=1\nlog.dirs={folder}");
            println!("controller.quorum.bootstrap.servers=127.0.0.1:{}", ports[2]);
            for (key, value) in access::settings(ports) {
                println!("{key}={value}");
            }
        }
        ([verb @ ("record" | "answers"), _], Some(ports)) => {
            for row in access::play(ports.map(|port| SocketAddr::from(([127, 0, 0, 1], port)))) {
                match *verb {
                    "record" => println!("{}\t{}\t{}", row.request, row.user, row.outcome),
                    _ => println!("{}\t{}\t{}\t{}", row.request, row.user, row.outcome, row.answer),
                }
            }
        }
        _ => {
            eprintln!("usage: access settings PORT DIR | record PORT | answers PORT");
            return ExitCode::from(2);
        }
    }
    ExitCode::SUCCESS
}
