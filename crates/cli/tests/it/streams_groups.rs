//! Streams groups in `gracchus group` and in `kafka-streams-groups`.

use testkit::Client;
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, Subtopology, TopicInfo, Topology,
};

use crate::gracchus::{Dev, Done};
use crate::share_groups::{rows, words};

/// The one member of `app`, which reads `in`, repartitions it, and keeps state: in a changelog of its own, in `in`, and in
/// a topic that is not named after it.
struct Application {
    dev: Dev,
    client: Client,
    epoch: i32,
}

fn topology() -> Topology {
    let topic = |name: &str| TopicInfo {
        name: name.into(),
        ..TopicInfo::default()
    };
    let first = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["in".into()],
        repartition_sink_topics: vec!["app-x-repartition".into()],
        state_changelog_topics: vec![topic("in")],
        ..Subtopology::default()
    };
    let second = Subtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: vec![topic("app-x-repartition")],
        state_changelog_topics: vec![topic("app-x-changelog"), topic("other-changelog")],
        ..Subtopology::default()
    };
    Topology {
        epoch: 0,
        subtopologies: vec![first, second],
    }
}

impl Application {
    /// Joins while there is no topic.
    fn join() -> Application {
        let dev = Dev::start_with(&["--override", "group.streams.initial.rebalance.delay.ms=0"]);
        let client = Client::connect(dev.server.parse().unwrap());
        let mut app = Application {
            dev,
            client,
            epoch: 0,
        };
        let find = FindCoordinatorRequest {
            key: "app".into(),
            ..FindCoordinatorRequest::default()
        };
        app.client.call(3, &find);
        app.beat_until(|answer| answer.error_code == 0);
        app
    }

    fn beat_until(&mut self, is_enough: impl Fn(&StreamsGroupHeartbeatResponse) -> bool) {
        let mut request = StreamsGroupHeartbeatRequest {
            group_id: "app".into(),
            member_id: "m".into(),
            ..StreamsGroupHeartbeatRequest::default()
        };
        if self.epoch == 0 {
            request.rebalance_timeout_ms = 60_000;
            request.topology = Some(topology());
            request.process_id = Some("p".into());
            request.active_tasks = Some(Vec::new());
            request.standby_tasks = Some(Vec::new());
            request.warmup_tasks = Some(Vec::new());
        }
        for tries_left in (0..400).rev() {
            request.member_epoch = self.epoch;
            let answer = self.client.call(0, &request);
            if answer.error_code == 0 {
                self.epoch = answer.member_epoch;
            }
            if is_enough(&answer) {
                return;
            }
            assert!(tries_left > 0, "{answer:?}");
            std::thread::sleep(std::time::Duration::from_millis(50));
        }
    }

    /// Makes its source, with three records, and waits for tasks.
    fn get_tasks(&mut self) {
        self.run("topic create in -p 1").ok();
        self.dev.run_with(&words("produce in"), "a\nb\nc\n").ok();
        self.beat_until(|answer| answer.active_tasks.as_ref().is_some_and(|tasks| tasks.len() == 2));
    }

    fn leave(&mut self) {
        self.epoch = -1;
        self.beat_until(|answer| answer.error_code == 0);
    }

    fn run(&self, line: &str) -> Done {
        self.dev.run(&words(line))
    }

    fn script(&self, line: &str) -> Done {
        self.dev
            .script(&words(&format!("kafka-streams-groups {line}")), "")
    }

    fn topics(&self) -> Vec<String> {
        let listed = self
            .dev
            .script(&words("kafka-topics --list --exclude-internal"), "");
        rows(&listed.ok())
    }
}

#[test]
fn a_streams_group_is_described_moved_and_deleted_by_its_topology() {
    let mut app = Application::join();
    let waiting = app.run("group describe app").ok();
    assert!(
        waiting.ends_with("not ready: source topics are missing: in\n"),
        "{waiting}"
    );

    app.get_tasks();
    let page = rows(&app.run("group describe app").ok());
    assert!(page[0].ends_with("lag 3"), "{page:?}");
    assert!(
        page.contains(&"1 app-x-repartition app-x-changelog other-changelog".to_owned()),
        "{page:?}"
    );
    assert_eq!(page.last().unwrap(), "m p - 0_0 1_0 - -");
    app.leave();
    app.run("group reset-offsets plain -t in --to 1 --execute").ok();
    assert_eq!(
        rows(&app.run("group list --type Streams").ok())[1..],
        ["app streams Empty 3"]
    );
    assert_eq!(
        rows(&app.run("group list --type classic").ok())[1..],
        ["plain classic Empty 2"]
    );

    let named = app.run("group reset-offsets app -t in -t app-x-repartition --to latest --execute");
    assert!(
        named.err.contains("itself writes to app-x-repartition"),
        "{named:?}"
    );
    let plan = app.run("group reset-offsets app --to earliest");
    for note in [
        "not reset: app-x-repartition",
        "keeps its state in app-x-changelog",
    ] {
        assert!(plan.err.contains(note), "{plan:?}");
    }
    assert_eq!(rows(&plan.ok())[1..], ["in 0 3 0"]);

    for line in ["group delete app", "group delete app --execute"] {
        let deleted = app.run(line);
        assert!(
            deleted
                .err
                .contains("`gracchus topic delete app-x-changelog app-x-repartition`"),
            "{deleted:?}"
        );
        deleted.ok();
    }
    assert_eq!(app.topics().len(), 4);
}

#[test]
fn the_script_deletes_only_internal_topics_of_an_empty_group_and_only_when_told() {
    let mut app = Application::join();
    app.get_tasks();
    assert_eq!(app.script("--list").ok(), "app\n");
    let lags = rows(&app.script("--describe --group app").ok());
    assert_eq!(lags[1..], ["app app-x-repartition 0 0", "app in 0 3"]);
    let members = app.script("--describe --members --group app").ok();
    assert!(members.contains("ACTIVE: 0:[0]; 1:[0];"), "{members}");
    // Unlike those of other groups, these tables have no empty line before them.
    for table in ["--offsets", "--members", "--state"] {
        let text = app.script(&format!("--describe {table} --group app")).ok();
        assert!(text.starts_with("GROUP "), "{text}");
    }

    let all = ["app-x-changelog", "app-x-repartition", "in", "other-changelog"];
    let reset = "--reset-offsets --group app --input-topic in --to-offset 2";
    let delete = "--delete --group app --delete-all-internal-topics";
    let busy = app.script(&format!("{reset} --delete-all-internal-topics --execute"));
    assert!(busy.out.contains("is inactive"), "{busy:?}");
    assert!(app.script(delete).out.contains("GroupNotEmptyException"));
    app.leave();
    app.script(&format!("{reset} --delete-all-internal-topics --dry-run"))
        .ok();
    assert_eq!(
        rows(&app.script(&format!("{reset} --execute")).ok())[1..],
        ["app in 0 2"]
    );
    assert_eq!(app.topics(), all);

    app.script(&format!(
        "{reset} --delete-internal-topic app-x-changelog --execute"
    ))
    .ok();
    assert_eq!(app.topics(), all[1..]);
    let deleted = app.script(delete);
    assert!(
        deleted.err.contains("'other-changelog' is not an internal topic"),
        "{deleted:?}"
    );
    deleted.ok();
    assert_eq!(app.topics(), all[2..]);
    assert_eq!(app.script("--list").ok(), "");
}
