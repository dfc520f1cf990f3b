//! The chores of the house: `cargo xtask` lists them.
//!
//! `verify` is the one that says whether a change is fit to land; it writes nothing into the tree. Whatever it finds,
//! `fix` repairs where a machine can.

mod build;
mod campaign;
mod dist;
mod docs;
mod features;
mod fuzz;
mod ledger;
mod release;
mod released;
mod run;
mod sim;
mod systems;
mod tidy;
mod verify;
mod web;

use anyhow::{Result, bail};
use std::process::ExitCode;

const HELP: &str = "cargo xtask CHORE

  verify                  every check, but those that have passed on the same inputs; changes no tracked file
  verify --step NAME..    only these checks, such as clippy, tests or counts
  verify --quick          the linters, then the tests of the packages and pages that differ from the merge base with main
  fix                     what of that a machine can repair: fmt, clippy --fix, generated docs
  tidy                    layers, sizes, cited paths, file headers and user-facing wording; prints the size of each area
  docs [--check]          writes docs/reference from the binary's own tables, or says whether it is current
  features                writes docs/reference/features.md alone, from what the suites found last; builds no broker
  released [--extend]     fails if a command, flag, key, metric, route or library item in tests/released is gone;
                          --extend adds the current ones to those lists, at a release

  dist                    one static binary with its manual, completions and unit for systemd, in target/dist and packed
  release [--arch ARCH]   tarballs, images, deb and rpm, wheels, the Helm chart, the libraries, the book, an SBOM and checksums,
                          in target/artefacts; installs its tools
  release [--arch ARCH] --verify [ARGS..]
                          installs and runs those artefacts; needs root. ARGS go to pytest
  release [--arch ARCH] --reproduce
                          builds the binaries again from a fresh clone, and compares them
  portable check          cargo check for macOS
  portable test [ARGS..]  the tests, with the system calls that macOS uses; ARGS go to nextest

  conformance [ARGS..]    foreign clients against the built binary; ARGS go to its `suites`:
                          [SUITE..] [--on one,one-tls,three,three-tls,own] [--only PREFIX..] [--again]
  crash [ARGS..]          kill -9 and power cuts under load; ARGS go to its `crash`
  chaos [ARGS..]          nodes, disks and links of a cluster fail under load; ARGS go to its `chaos`
  starvation [ARGS..]     three nodes compete for the CPU for an hour; ARGS go to its `starvation`
  soak [--minutes N]      three nodes under churn for two hours: memory, descriptors, threads and latency must stay flat
  operations [ARGS..]     a cluster grows, moves, drains, loses disks and restarts under five client libraries, and is
                          killed meanwhile; ARGS go to its `operations`: [--only STEP] [--kills N] [--partitions N] [--jobs N]
  scrub [ARGS..]          sealed segments of running nodes are damaged, and repaired or reported; ARGS go to its `scrub`
  crowds [ARGS..]         groups of every kind with 10,000 members and 5,000 topics; ARGS go to its `crowds`
  growth [--only KIND] [--first N] [--up-to N]
                          the partitions, topics, connections, groups, ACLs and schemas of one node are doubled: what bends
  tiered [--only LIST] [--gigabytes N]
                          the speed and memory of tiered storage on MinIO, and the restore of a destroyed cluster
  differ [ARGS..]         the same requests to Apache Kafka and to us: where answers differ; ARGS go to its `differ`
  rolling [ARGS..]        nodes are restarted one after the other under foreign clients; ARGS go to its `rolling`
  upgrade --previous BINARY
                          three nodes go from that version to this one and back under load, and are finalised
  exactly-once [--minutes N] [--only LIST]
                          Apache Kafka's transactional copier, Kafka Streams and gracchus-streams while nodes and instances are killed
  smoke [--kafka]         the driver of Kafka Streams' smoke test judges that test's application on gracchus-streams
  scenarios [--kafka] [--minutes N]
                          librdkafka's and franz-go's scenarios by our client, on our nodes or Apache Kafka's, which are killed
  security [--only PREFIX]
                          foreign clients by every mechanism on secured nodes; weak TLS; a flood of strangers
  interop [--only LIST]   one data directory, Apache Kafka and us in turns; its tools over our files; one cluster of both
  files [--versions LIST] [--only stopped,killed,old-formats]
                          directories of Apache Kafka 3.2 to 4.4 are opened in place and given back; its old formats of messages
  mixed [--direction from-kafka|to-kafka] [--kills N] [--kafka 4.3.1|4.4.0] [--secured] [--dedicated]
                          three nodes of Apache Kafka and three of ours under load: one kind joins, both are killed, the other leaves
  move [--kafka 4.3.1|4.4.0] [--straight]
                          `gracchus move` takes three nodes of Apache Kafka to us under load, a step back at each step, and back
  import [--topics N] [--brokers N]
                          Apache Kafka 3.9 on ZooKeeper is reported, imported and promoted: equal offsets, records, rules, users
  zookeeper [--times N] [--only LIST]
                          a cluster's znodes by ZooKeeper's command line; sessions expire and the ensemble fails under load.
                          With --zookeeper, conformance, chaos, operations, scrub, rolling, exactly-once, smoke and scenarios
                          run on an ensemble too
  mirror [--gigabytes N] [--from kafka|gracchus]
                          a cluster is mirrored while nodes of both sides and the mirror are killed: equal records and offsets
  console [--nodes N]     the console in Chromium on one node or several, held to axe's rules; with GRACCHUS_SQL its SQL too
  console --speed [PART..]
                          its speed and cost beside the goals: idle, first, million, tail, topics; wants a quiet machine
  console --screenshots   writes the pictures of docs/services/console.md
  registry [--source DIR] Karapace's tests of compatibility, and Confluent's Python and Java serializers
  rest [--source DIR]     kafka-rest's documented examples by curl. For these three GRACCHUS may name a binary: none is built
  systems [NAME..] [--one-node] [--tls | --secured]
                          Flink, Spark, Kafka Connect and others, each on three nodes of which one is killed;
                          --secured runs connect-debezium and flink over TLS, SCRAM and ACLs. GRACCHUS may name a binary
  sql                     fmt, clippy and tests of sql/, then the console with that engine; builds DataFusion
  bench [ARGS..]          every broker under the same workloads, reported under target/bench; ARGS go to its `bench`:
                          [--only REGEX] [--brokers LIST] [--repetitions N] [--minutes N] [--quick] [--publish] [--report]
                          [--excerpt FILE]
  bench client [ARGS..]   our client beside librdkafka, rdkafka, franz-go and Java's:
                          [--only REGEX] [--brokers LIST] [--clients LIST] [--repetitions N] [--quick] [--page FILE]
  bench streams [ARGS..]  our streams beside Kafka Streams: the same, and [--threads N] [--guarantee NAME] for --clients
  counts [--write]        instructions, system calls and allocations a request beside the committed counts; needs valgrind
  sim [--seeds N] [--jobs N] [ARGS..]
                          the deterministic node by seeds, or a cluster with --cluster NODES, up to N seeds of this commit;
                          --plants looks whether each planted fault is found; other ARGS go to the simulator
  fuzz [--runs N] [--minutes N] [TARGET..]
                          fuzz campaign up to N executions a target (default 1,000,000) of this commit, or N minutes of CPU time

Campaigns (crash, chaos, operations, scrub, crowds, growth, tiered, differ, rolling, upgrade, exactly-once, smoke, scenarios, security,
starvation, interop, files, mixed, move, zookeeper, mirror, import, console, registry, rest, systems, sql, conformance, sim, fuzz, release,
portable, soak)
note what they found in campaigns/NAME.tsv.
What their ARGS are say
`target/counts/conformance CHORE --help` and `target/counts/gracchus-sim --help`, once built. The first run of a chore
builds what it needs, optimized: minutes on two cores.
";

fn main() -> ExitCode {
    match chore() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // On one line: the causes, without a backtrace that says nothing of the tree.
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn chore() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (chore, rest) = match arguments.split_first() {
        Some((chore, rest)) => (chore.as_str(), rest),
        None => ("help", [].as_slice()),
    };
    match (chore, rest) {
        ("help" | "--help" | "-h", _) => {
            print!("{HELP}");
            Ok(())
        }
        // Nothing is built, run or noted for somebody who asks what there is.
        (_, rest) if rest.iter().any(|word| word == "--help" || word == "-h") => {
            print!("{HELP}");
            Ok(())
        }
        ("verify", []) => verify::verify(),
        ("verify", [quick]) if quick == "--quick" => verify::quick(),
        ("verify", [flag, names @ ..]) if flag == "--step" && !names.is_empty() => verify::only(names),
        ("fix", []) => verify::fix(),
        ("tidy", []) => tidy::tidy(&run::root()),
        ("docs", []) => docs::write(),
        ("docs", [check]) if check == "--check" => docs::check(),
        ("features", []) => docs::write_features(),
        ("released", []) => released::check(),
        ("released", [extend]) if extend == "--extend" => released::extend(),
        ("dist", []) => dist::dist(),
        ("release", rest) => release::release(rest),
        ("portable", rest) => release::portable(rest),
        (_, rest) if campaign::JUDGES.contains(&chore) => campaign::conformance(chore, rest),
        ("console", rest) => web::console(rest),
        ("registry", rest) => web::registry(rest),
        ("rest", rest) => web::rest(rest),
        ("systems", rest) => systems::systems(rest),
        ("sql", []) => web::sql(),
        ("bench", rest) => campaign::bench(rest),
        ("counts", rest) => campaign::counts(rest),
        ("sim", rest) => sim::sim(rest),
        ("fuzz", rest) => fuzz::fuzz(rest),
        _ => bail!("no such chore: {}\n\n{HELP}", arguments.join(" ")),
    }
}
