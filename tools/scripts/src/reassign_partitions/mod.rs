//! `kafka-reassign-partitions`: its flags and its lines. What fails says so on the standard output, as the script does.

mod throttles;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use client::{Client, ClientError, FactorChange, PartitionOutcomes};
use gracchus_commands::files::Shape;
use gracchus_commands::moves::places::{disks_of, send_to_dirs};
use gracchus_commands::moves::placing::{Placing, Racks};
use gracchus_commands::moves::plan::{Plan, items, repeated};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use model::TopicPartition;
use views::ids;
use views::moves::{Dirs, Disks, serving};
use views::partitions::{Described, described, topics_of};

use super::admin::ask;
use super::java;
use super::log_dirs::joined;
use super::options::{COMMAND_CONFIG, Flag, Misuse, Parsed, Script, ZOOKEEPER, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script reassigns partitions between brokers and between their log directories.",
    flags: &[FLAGS],
    program: None,
    run,
};

const PLAN: &str = "reassignment-json-file";
const TOPICS: &str = "topics-to-move-json-file";
const CONTROLLER: &str = "bootstrap-controller";
const DIRS_THROTTLE: &str = "replica-alter-log-dirs-throttle";
const SAME_FACTOR: &str = "disallow-replication-factor-change";
const PRESERVE: &str = "preserve-throttles";

const FLAGS: &[Flag] = &[
    flag(
        "additional",
        "Execute even if other reassignments are in progress; also changes their throttle.",
    ),
    option(
        CONTROLLER,
        "String: controller",
        "Bootstrap controllers to use instead of brokers, for --list and --cancel.",
    ),
    option(
        "bootstrap-server",
        "String: server",
        "Bootstrap brokers, as a comma-separated list of host:port.",
    ),
    option(
        "broker-list",
        "String: brokerlist",
        "With --generate: the target brokers, as 0,1,2.",
    ),
    flag("cancel", "Cancel the reassignments in the file."),
    COMMAND_CONFIG,
    flag(
        "disable-rack-aware",
        "With --generate: disable rack-aware assignment.",
    ),
    flag(
        SAME_FACTOR,
        "Reject reassignments that change the replication factor.",
    ),
    flag("execute", "Start the reassignments in the file."),
    flag(
        "generate",
        "Generate a proposed reassignment without executing it.",
    ),
    flag("list", "List the reassignments in progress."),
    flag(PRESERVE, "Do not change broker or topic throttles."),
    option(
        PLAN,
        "String: file",
        "Reassignment file: {\"version\": 1, \"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \
         \"replicas\": [1,2], \"log_dirs\": [\"any\", \"/disk2\"]}]}; log_dirs is optional.",
    ),
    option(
        DIRS_THROTTLE,
        "Long: bytes per second",
        "Throttle for moving replicas between the log directories of a broker.",
    ),
    option(
        "throttle",
        "Long: bytes per second",
        "Throttle for the replication traffic that each broker sends and receives for the reassignment.",
    ),
    option(
        "timeout",
        "Long: ms",
        "Maximum time to wait for log directory moves to start. (default: 10000)",
    ),
    option(
        TOPICS,
        "String: file",
        "With --generate: {\"version\": 1, \"topics\": [{\"topic\": \"foo\"}]}",
    ),
    flag(
        "verify",
        "Show the status of the reassignments in the file; clears the throttles once none is in progress.",
    ),
    ZOOKEEPER,
];

/// Each action, the flags that it needs, and those that it takes beside.
const ACTIONS: [(&str, &[&str], &[&str]); 5] = [
    ("generate", &[TOPICS, "broker-list"], &["disable-rack-aware"]),
    (
        "execute",
        &[PLAN],
        &["additional", "throttle", DIRS_THROTTLE, "timeout", SAME_FACTOR],
    ),
    ("verify", &[PLAN], &[PRESERVE]),
    ("cancel", &[PLAN], &[CONTROLLER, PRESERVE, "timeout"]),
    ("list", &[], &[CONTROLLER]),
];

/// A failure that is told without "Error: " before it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Terse(String);

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = check(parsed)?;
    let outcome = ask(parsed, async |client| match action {
        "generate" => generate(client, parsed).await,
        "execute" => execute(client, parsed).await,
        "verify" => verify(client, parsed).await,
        "cancel" => cancel(client, parsed).await,
        _ => list(client).await,
    });
    let Err(error) = outcome else { return Ok(()) };
    if error.is::<Misuse>() {
        return Err(error);
    }
    output::line(&match error.downcast_ref::<ClientError>() {
        Some(refusal) => format!("Error: {}\n{refusal}", java::exception_of(refusal)),
        None if error.is::<Terse>() => error.to_string(),
        None => format!("Error: {error:#}"),
    })?;
    Err(Exit(1).into())
}

/// The action, once the flags make sense together.
fn check(parsed: &Parsed) -> Result<&'static str, Misuse> {
    let mut given = ACTIONS.into_iter().filter(|(name, ..)| parsed.has(name));
    let (Some((action, needed, taken)), None) = (given.next(), given.next()) else {
        return Err(Misuse::with_usage(
            "Command must include exactly one action: --generate, --execute, --verify, --cancel, --list",
        ));
    };
    parsed
        .exactly_one(&["bootstrap-server", CONTROLLER])
        .map_err(|count| {
            Misuse::with_usage(match count {
                0 => "Please specify either --bootstrap-server or --bootstrap-controller",
                _ => "Please don't specify both --bootstrap-server and --bootstrap-controller",
            })
        })?;
    for name in needed {
        parsed.require(name)?;
    }
    for (_, others, more) in ACTIONS {
        for name in others.iter().chain(more) {
            if parsed.has(name) && !needed.contains(name) && !taken.contains(name) {
                return Err(Misuse::with_usage(format!(
                    "Option \"[{name}]\" can't be used with action \"[{action}]\""
                )));
            }
        }
    }
    Ok(action)
}

fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

/// Where partitions are, with their directories as far as brokers tell.
async fn at_present(client: &Client, found: &Described) -> anyhow::Result<Plan> {
    let mut plan = Plan::default();
    for (partition, state) in found {
        plan.replicas.insert(partition.clone(), state.replicas.clone());
    }
    let brokers = &plan.brokers() & &serving(client).await?;
    let disks = Disks::of(client, &brokers, Some(&plan.partitions())).await?;
    for (partition, state) in found {
        for broker in &state.replicas {
            if let Some((dir, _)) = disks.current(*broker, partition) {
                plan.dirs.insert((*broker, partition.clone()), dir.path.clone());
            }
        }
    }
    Ok(plan)
}

async fn generate(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let named = parsed
        .require("broker-list")?
        .trim_end_matches(',')
        .split(',')
        .map(|id| id.trim().parse::<i32>());
    let named: Vec<i32> = named
        .collect::<Result<_, _>>()
        .context("--broker-list must be a list of broker ids, such as 0,1,2")?;
    let twice = repeated(&named);
    anyhow::ensure!(
        twice.is_empty(),
        "Broker list contains duplicate entries: {twice:?}"
    );
    let listed = items(&parsed.file(TOPICS, Shape::TOPICS)?, "topics")?;
    let topics: Option<Vec<&str>> = listed.iter().map(|it| it.get("topic")?.as_str()).collect();
    let topics = topics.context("each entry of `topics` must have the form {\"topic\": \"foo\"}")?;
    let twice = repeated(&topics).join(", ");
    anyhow::ensure!(
        twice.is_empty(),
        "List of topics to reassign contains duplicate entries: [{twice}]"
    );
    let found = described(client, topics.clone()).await?;
    for topic in topics {
        anyhow::ensure!(
            found.contains_key(&TopicPartition::new(topic, 0)),
            "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: Topic {topic} not found."
        );
    }
    let current = at_present(client, &found).await?;
    let mut racks = Racks::new();
    for node in client.describe_cluster().await?.nodes {
        if !node.is_fenced && named.contains(&node.broker.id) {
            let rack = node.broker.rack.filter(|_| !parsed.has("disable-rack-aware"));
            racks.insert(node.broker.id, rack);
        }
    }
    anyhow::ensure!(
        racks.values().all(Option::is_some) || racks.values().all(Option::is_none),
        "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment \
         without rack information."
    );
    let takers: Vec<i32> = racks.keys().copied().collect();
    let most = current.replicas.values().map(Vec::len).max().unwrap_or(0);
    anyhow::ensure!(
        most <= takers.len(),
        "The target replication factor of {most} cannot be reached because only {} broker(s) are registered.",
        takers.len()
    );
    let proposed = Plan {
        replicas: Placing::new(&racks, &takers).spread(&current.replicas, |had| had),
        dirs: Dirs::new(),
    };
    output::line(&format!(
        "Current partition replica assignment\n{}\n\nProposed partition reassignment configuration\n{}",
        current.json(),
        proposed.json()
    ))
}

async fn execute(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let rate = |name: &str| {
        parsed
            .number::<i64>(name)
            .map(|rate| rate.filter(|rate| *rate >= 0))
    };
    let (of_brokers, of_dirs, patience) = (rate("throttle")?, rate(DIRS_THROTTLE)?, patience(parsed)?);
    let plan = Plan::parse(&parsed.file(PLAN, Shape::REASSIGNMENT)?)?;
    plan.check()?;
    let running = client.list_partition_reassignments(None).await?;
    if !running.is_empty() && !parsed.has("additional") {
        let text = "Cannot execute because there is an existing partition assignment.  Use --additional to override this \
                    and create a new partition assignment in addition to the existing one. The --additional flag can \
                    also be used to change the throttle by resubmitting the current reassignment.";
        return Err(Terse(text.to_owned()).into());
    }
    let serving = serving(client).await?;
    if let Some(unknown) = plan.brokers().difference(&serving).next() {
        anyhow::bail!("Unknown broker id {unknown}");
    }
    let all = plan.partitions();
    let mut found = described(client, topics_of(&all)).await?;
    found.retain(|partition, _| plan.replicas.contains_key(partition));
    let missing = all.iter().filter(|it| !found.contains_key(*it));
    let missing: Vec<String> = missing.map(ToString::to_string).collect();
    anyhow::ensure!(
        missing.is_empty(),
        "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: Unable to find partition: {}",
        missing.join(", ")
    );
    let current = at_present(client, &found).await?;
    output::line(&format!(
        "Current partition replica assignment\n\n{}\n\nSave this to use as the --{PLAN} option during rollback",
        current.json()
    ))?;
    if of_brokers.or(of_dirs).is_some() {
        output::line(
            "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is \
             removed.",
        )?;
    }
    if let Some(rate) = of_brokers {
        throttles::between_brokers(client, &running, &current.replicas, &plan, rate).await?;
    }
    if let Some(rate) = of_dirs {
        throttles::between_dirs(client, &plan, rate).await?;
    }
    let factor = match parsed.has(SAME_FACTOR) {
        true => FactorChange::Refuse,
        false => FactorChange::Allow,
    };
    let targets = plan
        .replicas
        .into_iter()
        .map(|(partition, to)| (partition, Some(to)));
    let errors = errors(
        client
            .alter_partition_reassignments(&targets.collect(), factor)
            .await?,
    );
    if !errors.is_empty() {
        return Err(Terse(format!("Error reassigning partition(s):\n{}", errors.join("\n"))).into());
    }
    let (s, names) = (plural(all.len()), joined(&all));
    output::line(&format!(
        "Successfully started partition reassignment{s} for {names}"
    ))?;
    move_dirs(client, plan.dirs, patience).await
}

fn patience(parsed: &Parsed) -> Result<Duration, Misuse> {
    Ok(Duration::from_millis(parsed.number("timeout")?.unwrap_or(10_000)))
}

fn errors(outcomes: PartitionOutcomes) -> Vec<String> {
    let outcomes = outcomes.into_iter();
    outcomes
        .filter_map(|(partition, outcome)| Some(format!("{partition}: {}", java::message(&outcome.err()?))))
        .collect()
}

/// Asks until each broker has its replica, and has begun to move it.
async fn move_dirs(client: &Client, mut pending: Dirs, patience: Duration) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        for ((broker, partition), path) in send_to_dirs(client, &mut pending).await? {
            output::line(&format!(
                "Successfully started moving log directory to {path} for replica {partition} with broker {broker} "
            ))?;
        }
        if pending.is_empty() {
            return Ok(());
        }
        if began.elapsed() >= patience {
            let names = joined(
                pending
                    .keys()
                    .map(|(broker, partition)| format!("{partition}-{broker}")),
            );
            let s = plural(pending.len());
            let text = format!("Timed out before log directory move{s} could be started for: {names}");
            return Err(Terse(text).into());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn verify(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let plan = Plan::parse(&parsed.file(PLAN, Shape::REASSIGNMENT)?)?;
    let running = client.list_partition_reassignments(None).await?;
    let found = described(client, topics_of(&plan.partitions())).await?;
    output::line("Status of partition reassignment:")?;
    for (partition, target) in &plan.replicas {
        let replicas = found
            .get(partition)
            .map(|it| it.replicas.clone())
            .unwrap_or_default();
        output::line(&match (running.contains_key(partition), replicas == *target) {
            (true, _) => format!("Reassignment of partition {partition} is still in progress."),
            (false, true) => format!("Reassignment of partition {partition} is completed."),
            (false, false) => format!(
                "There is no active reassignment of partition {partition}, but replica set is {} rather than {}.",
                ids(&replicas),
                ids(target)
            ),
        })?;
    }
    let disks = disks_of(client, &plan).await?;
    let lines = plan.dirs.iter();
    let lines: Vec<String> = lines
        .map(|((broker, it), path)| dir_state(&disks, *broker, it, path))
        .collect();
    output::line(&lines.join("\n"))?;
    let is_copying = plan
        .dirs
        .keys()
        .any(|(broker, it)| disks.future(*broker, it).is_some());
    if running.is_empty() && !is_copying && !parsed.has(PRESERVE) {
        // Nobody knows any more where the partitions came from.
        throttles::clear(client, &plan, serving(client).await?).await?;
    }
    Ok(())
}

fn dir_state(disks: &Disks, broker: i32, partition: &TopicPartition, target: &str) -> String {
    let current = disks.current(broker, partition).map(|(dir, _)| dir.path.as_str());
    let future = disks.future(broker, partition).map(|(dir, _)| dir.path.as_str());
    match (current, future) {
        _ if !disks.0.contains_key(&broker) => {
            format!("Partition {partition} cannot be found in any live log directory on broker {broker}.")
        }
        (None, _) => format!(
            "Partition {partition} is not found in any live log dir on broker {broker}. There is likely an offline log \
             directory on the broker."
        ),
        (Some(_), Some(future)) if future == target => {
            format!("Reassignment of replica {partition}-{broker} is still in progress.")
        }
        (Some(_), Some(future)) => {
            format!(
                "Partition {partition} on broker {broker} is being moved to log dir {future} instead of {target}."
            )
        }
        (Some(current), None) if current == target => {
            format!("Reassignment of replica {partition}-{broker} completed successfully.")
        }
        (Some(current), None) => {
            format!(
                "Partition {partition} on broker {broker} is not being moved from log dir {current} to {target}."
            )
        }
    }
}

async fn cancel(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let (plan, patience) = (
        Plan::parse(&parsed.file(PLAN, Shape::REASSIGNMENT)?)?,
        patience(parsed)?,
    );
    let running = client
        .list_partition_reassignments(Some(&plan.partitions()))
        .await?;
    if running.is_empty() {
        output::line("None of the specified partition reassignments are active.")?;
    } else {
        let targets: BTreeMap<_, _> = running.keys().map(|it| (it.clone(), None)).collect();
        let errors = errors(
            client
                .alter_partition_reassignments(&targets, FactorChange::Allow)
                .await?,
        );
        if !errors.is_empty() {
            let (s, lines) = (plural(errors.len()), errors.join("\n"));
            return Err(Terse(format!(
                "Error cancelling partition reassignment{s} for:\n{lines}"
            ))
            .into());
        }
        let (s, names) = (plural(running.len()), joined(running.keys()));
        output::line(&format!(
            "Successfully cancelled partition reassignment{s} for: {names}"
        ))?;
    }
    anyhow::ensure!(
        !parsed.has(CONTROLLER) || plan.dirs.is_empty(),
        "log directory operations require brokers: use --bootstrap-server for a file with log_dirs"
    );
    let mut back = disks_of(client, &plan).await?.leaving();
    back.retain(|replica, _| plan.dirs.contains_key(replica));
    if back.is_empty() {
        output::text("None of the specified partition moves are active.")?;
    }
    move_dirs(client, back, patience).await?;
    if parsed.has(PRESERVE) {
        return Ok(());
    }
    let brokers = match parsed.has(CONTROLLER) {
        // Controllers do not list the brokers.
        true => {
            &plan.brokers()
                | &running
                    .into_values()
                    .flat_map(|it| it.replicas)
                    .collect::<BTreeSet<i32>>()
        }
        false => serving(client).await?,
    };
    throttles::clear(client, &plan, brokers).await
}

async fn list(client: &Client) -> anyhow::Result<()> {
    let running = client.list_partition_reassignments(None).await?;
    if running.is_empty() {
        return output::line("No partition reassignments found.");
    }
    let mut text = "Current partition reassignments:".to_owned();
    for (partition, moving) in &running {
        text += &format!("\n{partition}: replicas: {}.", ids(&moving.replicas));
        for (name, brokers) in [("adding", &moving.adding), ("removing", &moving.removing)] {
            if !brokers.is_empty() {
                text += &format!(" {name}: {}.", ids(brokers));
            }
        }
    }
    output::line(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_action_takes_its_own_flags() {
        let checked = |line: &str| {
            let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
            check(&SCRIPT.parse(&arguments).unwrap()).map_err(|misuse| misuse.to_string())
        };
        assert_eq!(checked("--list --bootstrap-controller h:1"), Ok("list"));
        for (line, words) in [
            ("--list --verify", "exactly one action"),
            ("--list", "Please specify either"),
            ("--list --bootstrap-server h:1 --bootstrap-controller h:2", "both"),
            (
                "--execute --bootstrap-server h:1",
                "argument \"[reassignment-json-file]\"",
            ),
            (
                "--verify --reassignment-json-file f --bootstrap-controller h:1",
                "Option \"[bootstrap-controller]\" can't be used with action \"[verify]\"",
            ),
        ] {
            assert!(checked(line).unwrap_err().contains(words), "{line}");
        }
    }
}
