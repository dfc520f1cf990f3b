//! `gracchus move`: a cluster that runs changes its nodes from Apache Kafka to Gracchus, or back, and serves meanwhile.
//!
//! Nothing is remembered: each step looks at the cluster and does what is left, so it may be ended at any point. The way
//! back is the same move with the kinds exchanged. `state`, `checks`, `files`, `placing` and `seats` plan, and ask nobody.

mod checks;
mod files;
mod look;
mod marks;
mod placing;
mod replicas;
mod report;
mod seats;
mod state;
mod steps;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use client::{ClientConfig, ClientError, SettingTarget as _};
use gracchus_commands::connect::key_value;
use gracchus_commands::topic::ClusterArgs;
use gracchus_commands::units;
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use gracchus_terminal::signals::StopSignals;

use look::Cluster;
use placing::Goal;
use state::{Kind, State, Step, Way};

const PAUSE: Duration = Duration::from_secs(1);
/// For so long an obstacle is waited out that may pass, as a replica that is behind for a moment.
const PASSING: Duration = Duration::from_secs(60);
/// And for so long whatever --wait says.
const MOMENT: Duration = Duration::from_secs(10);

#[derive(Debug, Subcommand)]
pub enum MoveCommand {
    /// Replace the nodes of an Apache Kafka 4.3 or 4.4 cluster with Gracchus, without downtime
    ///
    /// Without --step, shows the plan and the migration's progress and changes nothing. A step can be
    /// interrupted and run again. See docs/migration/moving-from-kafka.md.
    FromKafka(FromKafkaArgs),
    /// Replace Gracchus nodes with Apache Kafka; rolls back from any step of from-kafka
    ToKafka(MoveArgs),
}

#[derive(Debug, Args)]
pub struct FromKafkaArgs {
    /// Roll back; same as `gracchus move to-kafka`
    #[arg(long)]
    back: bool,
    #[command(flatten)]
    args: MoveArgs,
}

#[derive(Debug, Args)]
#[command(mut_arg("bootstrap_server", |arg| arg.visible_alias("bootstrap")))]
pub struct MoveArgs {
    /// Comma-separated steps to run
    #[arg(long, value_enum, value_delimiter = ',')]
    step: Vec<Step>,
    /// Upgrade a static quorum (controller.quorum.voters) to a dynamic one (kraft.version=1); cannot be
    /// undone
    #[arg(long, requires = "step")]
    dynamic_quorum: bool,
    /// Host of the node that replaces node ID; repeatable [default: the same host]
    #[arg(long, value_name = "ID=HOST", value_parser = id_and_host)]
    host: Vec<(i32, String)>,
    /// Offset between an old node's id and its replacement's; use the same value in every run and for a
    /// rollback
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(i32).range(1..))]
    id_offset: i32,
    /// Number added to Apache Kafka's ports for a Gracchus node on the same host
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u16).range(1..))]
    port_offset: u16,
    /// Directory for the new nodes' configuration files
    #[arg(long, value_name = "DIR", default_value = "gracchus-move")]
    out: PathBuf,
    /// Maximum number of partitions reassigned concurrently
    #[arg(
        long = "max-concurrent",
        alias = "at-once",
        value_name = "N",
        default_value_t = 10
    )]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    at_once: u16,
    /// Replication throttle per new broker, in bytes per second; 0 disables it
    #[arg(long, value_name = "BYTES", default_value_t = 50 << 20, value_parser = units::amount::<i64>(units::Unit::Bytes, 0))]
    throttle: i64,
    /// Read and compare all replicas after reassigning them
    #[arg(long, requires = "step")]
    verify: bool,
    /// Id of an old node that is permanently lost; repeatable
    #[arg(long, value_name = "ID")]
    lost: Vec<i32>,
    /// Time to wait for nodes to be started or stopped, or for a stalled step
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = units::amount::<u32>(units::Unit::Seconds, 0))]
    wait: u32,
    /// Client configuration file for the controller listener of dedicated controllers [default: the
    /// configuration used for the brokers]
    #[arg(long, value_name = "FILE")]
    controller_config: Option<PathBuf>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

fn id_and_host(text: &str) -> Result<(i32, String), String> {
    let read = key_value(text).ok().filter(|(_, host)| !host.is_empty());
    let read = read.and_then(|(id, host)| Some((id.parse().ok()?, host.trim_matches(['[', ']']).to_owned())));
    read.ok_or_else(|| "expected ID=HOST".to_owned())
}

/// One run of the command.
struct Run {
    cluster: Cluster,
    way: Way,
    at_once: usize,
    throttle: i64,
    wait: Duration,
    signals: StopSignals,
}

/// A wait with an end, which says each of its reasons once.
struct Patience<'a> {
    run: &'a Run,
    began: Instant,
    said: String,
}

pub async fn run(command: MoveCommand) -> anyhow::Result<()> {
    let (to, args) = match command {
        MoveCommand::FromKafka(it) if !it.back => (Kind::Gracchus, it.args),
        MoveCommand::FromKafka(FromKafkaArgs { args, .. }) | MoveCommand::ToKafka(args) => {
            (Kind::Kafka, args)
        }
    };
    let run = Run::new(to, &args).await?;
    if args.dynamic_quorum {
        run.let_voters_change().await?;
    }
    let is_asked = |step: &Step| args.step.contains(step) || args.step.contains(&Step::All);
    for step in Step::EACH.into_iter().filter(is_asked) {
        run.step(step, &args).await?;
    }
    let state = run.look().await?;
    let (page, json) = report::report(&state, &run.way, &checks::findings(&state, &run.way));
    output::either(args.cluster.output, &page, &json)
}

impl Run {
    async fn new(to: Kind, args: &MoveArgs) -> anyhow::Result<Run> {
        let client = args.cluster.connect.client().await?;
        let mut of_controllers = client.config().clone();
        if let Some(file) = &args.controller_config {
            of_controllers = ClientConfig::default();
            let settings = gracchus_commands::client_keys::resolved(&broker::config::Given::in_file(file)?)?;
            gracchus_commands::client_keys::check(settings.iter().map(|(key, _)| key));
            for (key, value) in settings {
                if of_controllers.knows(&key) {
                    of_controllers.apply(&key, &value)?;
                }
            }
        }
        Ok(Run {
            cluster: Cluster {
                client,
                of_controllers,
            },
            way: Way {
                to,
                id_offset: args.id_offset,
                port_offset: args.port_offset,
                hosts: args.host.iter().cloned().collect(),
                lost: args.lost.clone(),
            },
            at_once: args.at_once.into(),
            throttle: args.throttle,
            wait: Duration::from_secs(args.wait.into()),
            signals: StopSignals::listen()?,
        })
    }

    /// Once nothing else speaks against the move, for it cannot be undone.
    async fn let_voters_change(&self) -> anyhow::Result<()> {
        let kraft = metadata::image::KRAFT_VERSION;
        let mut state = self.look().await?;
        if state.level(kraft) > 0 {
            return Ok(());
        }
        state.levels.insert(kraft.to_owned(), 1);
        let findings = checks::findings(&state, &self.way);
        if let Some(it) = findings.iter().find(|it| it.stops.contains(&Step::Check)) {
            bail!("the quorum was not changed: {}", output::harmless(&it.text));
        }
        gracchus_commands::quorum::let_change(&self.cluster.client).await?;
        // Brokers hear of it a moment later.
        let mut patience = self.patience();
        while self.look().await?.level(kraft) == 0 {
            patience
                .wait("kraft.version=1 has not reached the brokers yet")
                .await?;
        }
        Ok(())
    }

    /// Checks, does what is left of a step, and checks that it is done.
    async fn step(&self, step: Step, args: &MoveArgs) -> anyhow::Result<()> {
        let goal = match step {
            Step::Trial => Some(Goal::One),
            Step::Replicas => Some(Goal::All),
            _ => None,
        };
        let mut state = self.look().await?;
        let is_stopped = |state: &State| !self.obstacles(step, state).is_empty();
        if marks::has_throttles(&state) && (goal.is_none() || is_stopped(&state)) {
            replicas::go(self, state, None).await?;
            state = self.look().await?;
        }
        let state = self.cleared(step, state).await?;
        match step {
            Step::Check | Step::All => return Ok(()),
            Step::Nodes => {
                self.until_stopped(steps::add_nodes(self, state, &args.out))
                    .await?
            }
            Step::Trial => replicas::go(self, state, goal).await?,
            Step::Replicas => steps::empty_brokers(self, state).await?,
            Step::Voters => self.until_stopped(steps::move_voters(self, state)).await?,
            Step::Retire => steps::retire(self).await?,
        }
        self.cleared(step, self.look().await?).await?;
        if args.verify && goal.is_some() {
            self.until_stopped(gracchus_commands::verify::all(
                &self.cluster.client,
                args.cluster.output,
            ))
            .await?;
        }
        self.say(&format!("step {step} completed"));
        Ok(())
    }

    /// What keeps a step from beginning, each with whether it may pass.
    fn obstacles(&self, step: Step, state: &State) -> Vec<(String, bool)> {
        let findings = checks::findings(state, &self.way).into_iter();
        let findings = findings.filter(|it| it.stops.contains(&step));
        let mut all: Vec<_> = findings
            .map(|it| (output::harmless(&it.text), it.may_pass))
            .collect();
        all.extend(checks::earlier(step, state, &self.way).map(|text| (text, false)));
        all
    }

    /// The cluster once nothing is in the way of a step.
    async fn cleared(&self, step: Step, mut state: State) -> anyhow::Result<State> {
        let mut patience = self.patience();
        loop {
            let obstacles = self.obstacles(step, &state);
            let Some((first, _)) = obstacles.first() else {
                return Ok(state);
            };
            let may_pass = obstacles.iter().all(|(_, may_pass)| *may_pass);
            if !may_pass || patience.began.elapsed() >= self.wait.clamp(MOMENT, PASSING) {
                let all = output::joined(obstacles.iter().map(|(text, _)| text), "\n  ");
                bail!("step {step} is blocked:\n  {all}");
            }
            patience.pause(&format!("waiting: {first}")).await?;
            state = self.look().await?;
        }
    }

    /// A look at the cluster; one that is away for a moment, as during an election, is waited for.
    async fn look(&self) -> anyhow::Result<State> {
        let mut patience = self.patience();
        loop {
            match self.until_stopped(self.cluster.look(&self.way)).await {
                Err(error)
                    if is_passing(&error) && patience.began.elapsed() < self.wait.clamp(MOMENT, PASSING) =>
                {
                    patience.pause(&format!("{error:#}; retrying")).await?;
                }
                looked => return looked,
            }
        }
    }

    async fn until_stopped<T>(&self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        tokio::select! {
            outcome = Box::pin(work) => outcome,
            code = self.stopped() => Err(Exit(code).into()),
        }
    }

    /// Waits for Ctrl-C or SIGTERM; the exit code.
    async fn stopped(&self) -> u8 {
        self.signals.clone().stopped().await
    }

    fn patience(&self) -> Patience<'_> {
        Patience {
            run: self,
            began: Instant::now(),
            said: String::new(),
        }
    }

    /// What happens goes to the error output: the standard output has where the move stands in the end.
    fn say(&self, line: &str) {
        eprintln!("{}", output::harmless(line));
    }
}

fn is_passing(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<ClientError>()
        .is_some_and(ClientError::is_retriable)
}

impl Patience<'_> {
    fn check(&self, reason: &str) -> anyhow::Result<()> {
        let most = self.run.wait.max(PASSING);
        let reason = output::harmless(reason);
        ensure!(
            self.began.elapsed() < most,
            "timed out after {} s: {reason}",
            most.as_secs()
        );
        Ok(())
    }

    /// Waits a moment for the cluster.
    async fn wait(&mut self, reason: &str) -> anyhow::Result<()> {
        self.check(reason)?;
        self.pause(&format!("waiting: {reason}")).await
    }

    /// Waits a moment for what somebody has to do, who may take longer than a command should wait.
    async fn wait_for_people(&mut self, what: &str) -> anyhow::Result<()> {
        if self.began.elapsed() >= self.run.wait {
            self.run.say(&format!(
                "timed out waiting for {what}; run this step again afterwards"
            ));
            return Err(Exit(LEFT_TO_SEE_TO).into());
        }
        self.pause(&format!("waiting for {what}")).await
    }

    async fn pause(&mut self, line: &str) -> anyhow::Result<()> {
        if self.said != line {
            self.run.say(line);
            line.clone_into(&mut self.said);
        }
        tokio::select! {
            () = tokio::time::sleep(PAUSE) => Ok(()),
            code = self.run.stopped() => Err(Exit(code).into()),
        }
    }
}
