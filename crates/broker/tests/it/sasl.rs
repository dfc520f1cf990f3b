//! Listeners with SASL: who gets in, what strangers get, and nodes that log in to each other.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::sync::Arc;

use base64::Engine as _;
use broker::Broker;
use broker::config::NodeConfig;
use broker::format::{FormatOptions, InitialControllers, format};
use broker::metrics::LoginEvent;
use model::ErrorCode;
use security::credential::ScramMechanism;
use security::jaas::{PLAIN_MODULE, SCRAM_MODULE};
use security::{Secret, SecurityProtocol};
use storage::{Disk, RealDisk};
use testkit::{PATIENCE, wait_until};
use transport::{OpenOptions, RequestConnection, RequestError, Security};
use wire::ApiKey;
use wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialUpsertion,
};
use wire::messages::api_versions::ApiVersionsRequest;
use wire::messages::create_delegation_token::CreateDelegationTokenRequest;
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::metadata::MetadataRequest;
use wire::messages::sasl_authenticate::SaslAuthenticateRequest;
use wire::messages::sasl_handshake::SaslHandshakeRequest;
use wire::records::BatchBuilder;

use super::compaction::try_produce;
use super::configs::{BROKER, alter};
use super::support::{
    Client, Node, api_versions_request, frame, framed, free_address, try_call, wait_for_closed_sockets,
};

const USERS: &str = "listener.name.sasl.plain.sasl.jaas.config";
const UNSUPPORTED: i16 = ErrorCode::UnsupportedSaslMechanism as i16;
const ILLEGAL: i16 = ErrorCode::IllegalSaslState as i16;
const FAILED: i16 = ErrorCode::SaslAuthenticationFailed as i16;

/// A node with the listener SASL beside its open one.
fn start(more: &[(&str, &str)]) -> Node {
    let users = format!("{PLAIN_MODULE} required user_alice=sesame user_bob=other;");
    let own = [
        (
            "listeners",
            "PLAINTEXT://127.0.0.1:0,SASL://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        ),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT",
        ),
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("sasl.server.login.timeout.ms", "600000"),
        ("connection.failed.authentication.delay.ms", "5"),
        (USERS, users.as_str()),
    ];
    Node::start(&[&own[..], more].concat())
}

fn stranger(node: &Node) -> Client {
    Client::connect(node.address_of("SASL"))
}

fn handshake(mechanism: &str) -> SaslHandshakeRequest {
    SaslHandshakeRequest {
        mechanism: mechanism.into(),
    }
}

fn message(text: &str) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest {
        auth_bytes: text.to_owned().into(),
    }
}

/// A stranger whose next message is one of a mechanism.
fn having_chosen(node: &Node, mechanism: &str) -> Client {
    let mut client = stranger(node);
    assert_eq!(client.call(1, &handshake(mechanism)).error_code, 0);
    client
}

#[track_caller]
fn assert_served(client: &mut Client) {
    assert!(!client.call(9, &MetadataRequest::default()).brokers.is_empty());
}

fn counted(node: &Node, event: LoginEvent) -> u64 {
    node.broker().metrics().logins.of("SASL", event)
}

fn run<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.unwrap().block_on(future)
}

/// Logs in by SCRAM as our own client does.
async fn open(node: &Node, mechanism: &str, options: &str) -> Result<RequestConnection, RequestError> {
    let settings = |key: &str| match key {
        "sasl.mechanism" => Some(mechanism.to_owned()),
        "sasl.jaas.config" => Some(format!("{SCRAM_MODULE} required {options};")),
        _ => None,
    };
    let options = OpenOptions {
        security: Security::read(SecurityProtocol::SaslPlaintext, &settings).unwrap(),
        ..OpenOptions::default()
    };
    RequestConnection::open(&node.address_of("SASL").to_string(), &options).await
}

fn add_carol(node: &Node, mechanism: ScramMechanism) {
    let salted = mechanism.salted_password(&Secret::new("pencil"), b"salt", NonZeroU32::new(4096).unwrap());
    let request = AlterUserScramCredentialsRequest {
        deletions: Vec::new(),
        upsertions: vec![ScramCredentialUpsertion {
            name: "carol".into(),
            mechanism: mechanism.code(),
            iterations: 4096,
            salt: b"salt".to_vec().into(),
            salted_password: salted.into(),
            ..Default::default()
        }],
    };
    assert_eq!(node.connect().call(0, &request).results[0].error_code, 0);
    wait_until(|| run(open(node, mechanism.name(), CAROL)).is_ok());
}

const CAROL: &str = "username=carol password=pencil";

#[test]
fn a_credential_that_is_given_by_its_keys_lets_its_user_in() {
    let node = start(&[]);
    for mechanism in ScramMechanism::ALL {
        let salted =
            mechanism.salted_password(&Secret::new("pencil"), b"salt", NonZeroU32::new(4096).unwrap());
        let kept = security::credential::Credential::of_salted(mechanism, &salted, b"salt", 4096);
        let set = |change: fn(&mut ScramCredentialUpsertion)| {
            let mut upsertion = ScramCredentialUpsertion {
                name: "carol".into(),
                mechanism: mechanism.code(),
                iterations: 4096,
                salt: kept.salt.clone().into(),
                stored_key: kept.stored_key.clone().into(),
                server_key: kept.server_key.clone().into(),
                ..Default::default()
            };
            change(&mut upsertion);
            let request = AlterUserScramCredentialsRequest {
                deletions: Vec::new(),
                upsertions: vec![upsertion],
            };
            node.connect().call(0, &request).results[0].error_code
        };
        let unacceptable = ErrorCode::UnacceptableCredential.code();
        assert_eq!(set(|it| it.salted_password = "both".into()), unacceptable);
        assert_eq!(set(|it| it.stored_key.truncate(31)), unacceptable);
        assert_eq!(set(|it| it.server_key.clear()), unacceptable);
        assert_eq!(set(|it| it.iterations = 1), unacceptable);
        assert_eq!(set(|_| ()), 0);
        wait_until(|| run(open(&node, mechanism.name(), CAROL)).is_ok());
        assert!(run(open(&node, mechanism.name(), "username=carol password=pen")).is_err());
    }
}

#[test]
fn a_login_in_any_version_opens_the_listener_and_no_second_one_is_due() {
    let node = start(&[]);
    for version in 0..=2 {
        let mut client = stranger(&node);
        assert_eq!(client.api_versions().error_code, 0);
        assert_eq!(client.call(1, &handshake("PLAIN")).mechanisms.len(), 3);
        let answer = client.call(version, &message("\0alice\0sesame"));
        assert_eq!((answer.error_code, answer.session_lifetime_ms), (0, 0));
        assert_served(&mut client);
    }
    let mut bare = stranger(&node);
    assert_eq!(bare.call(0, &handshake("PLAIN")).error_code, 0);
    bare.send_bytes(&framed(b"\0alice\0sesame"));
    assert_eq!(bare.read_frame().unwrap().len(), 0);
    for mut client in [bare, node.connect()] {
        assert_eq!(client.call(1, &handshake("PLAIN")).error_code, ILLEGAL);
        assert_eq!(client.call(2, &message("\0bob\0other")).error_code, ILLEGAL);
        assert_served(&mut client);
    }
    assert_eq!(counted(&node, LoginEvent::Succeeded), 4);

    // Only who has logged in is told that it has reached another node than it meant.
    let another = ApiVersionsRequest {
        cluster_id: Some("another".into()),
        node_id: 1,
        ..api_versions_request()
    };
    let mut client = stranger(&node);
    assert_eq!(client.call(5, &another).error_code, 0);
    client.log_in_plain("bob", "other");
    assert_eq!(
        client.call(5, &another).error_code,
        ErrorCode::RebootstrapRequired.code()
    );
}

#[test]
fn row_18_nothing_is_served_before_a_login_nor_behind_one_that_fails() {
    let node = start(&[]);
    let mut client = stranger(&node);
    client.send(9, &MetadataRequest::default());
    client.assert_closed();
    let mut client = having_chosen(&node, "PLAIN");
    let told = client.call(13, &MetadataRequest::default());
    assert!(told.error_code == ILLEGAL && told.brokers.is_empty() && told.cluster_id.is_none());
    client.assert_closed();
    let mut client = having_chosen(&node, "PLAIN");
    assert_eq!(
        client.call(3, &testkit::api_versions_request()).error_code,
        ILLEGAL
    );
    client.assert_closed();
    let mut client = stranger(&node);
    client.send(2, &message("\0alice\0sesame"));
    client.assert_closed();
    let mut client = having_chosen(&node, "PLAIN");
    assert_eq!(client.call(1, &handshake("PLAIN")).error_code, ILLEGAL);
    client.assert_closed();
    for (password, third) in [("sesame", Some(3)), ("wrong", None)] {
        let mut client = stranger(&node);
        let frames = [
            frame(ApiKey::SaslHandshake, 1, 1, &handshake("PLAIN")),
            frame(
                ApiKey::SaslAuthenticate,
                1,
                2,
                &message(&format!("\0alice\0{password}")),
            ),
            frame(ApiKey::Metadata, 9, 3, &MetadataRequest::default()),
        ];
        client.send_bytes(&frames.concat());
        assert_eq!(
            [(); 3].map(|()| client.next_answered()),
            [Some(1), Some(2), third]
        );
    }
}

#[test]
fn rows_19_and_20_a_refusal_is_answered_and_closes() {
    let node = start(&[]);
    let mut client = stranger(&node);
    let answer = client.call(1, &handshake("GSSAPI"));
    assert_eq!((answer.error_code, answer.mechanisms.len()), (UNSUPPORTED, 3));
    client.assert_closed();
    let refused = |mechanism: &str, text: &str| {
        let mut client = having_chosen(&node, mechanism);
        let answer = client.call(2, &message(text));
        assert_eq!(answer.error_code, FAILED, "{text:?}");
        client.assert_closed();
        answer.error_message.unwrap()
    };
    assert_eq!(
        refused("PLAIN", "\0alice\0wrong"),
        refused("PLAIN", "\0nobody\0wrong")
    );
    refused("PLAIN", "bob\0alice\0sesame");
    refused("SCRAM-SHA-256", &"garbage".repeat(1_000));
    let mut bare = stranger(&node);
    assert_eq!(bare.call(0, &handshake("PLAIN")).error_code, 0);
    bare.send_bytes(&framed(b"\0alice\0wrong"));
    bare.assert_closed();
    assert_eq!(counted(&node, LoginEvent::Failed), 6);
}

#[test]
fn row_20_an_address_that_keeps_guessing_is_turned_away() {
    let node = start(&[("sasl.server.max.failure.rate.per.ip", "1")]);
    for _ in 0..10 {
        stranger(&node).log_in_plain("alice", "sesame");
    }
    wait_until(|| {
        let mut client = having_chosen(&node, "PLAIN");
        client.send(2, &message("\0alice\0guess"));
        client.next_answered().is_none()
    });
    assert!(counted(&node, LoginEvent::Failed) >= 4);
    assert_eq!(counted(&node, LoginEvent::TurnedAway), 1);
}

#[test]
fn cve_2022_34917_a_stranger_has_few_and_small_frames() {
    let node = start(&[]);
    let mut client = stranger(&node);
    client.send_bytes(&65_537_i32.to_be_bytes());
    client.assert_closed();
    let mut client = stranger(&node);
    for _ in 0..12 {
        client.api_versions();
    }
    client.send(4, &api_versions_request());
    client.assert_closed();
    let mut client = stranger(&node);
    client.log_in_plain("alice", "sesame");
    assert_eq!(client.call(2, &message(&"x".repeat(100_000))).error_code, ILLEGAL);
}

#[test]
fn row_7_a_connection_that_does_not_log_in_is_closed_in_time() {
    let node = start(&[("sasl.server.login.timeout.ms", "200")]);
    let mut client = stranger(&node);
    client.assert_closed();
    // Its handshake may be answered or too late.
    let mut client = stranger(&node);
    client.send(1, &handshake("PLAIN"));
    assert!(client.read_frame().is_none() || client.read_frame().is_none());
}

#[test]
fn row_21_a_session_ends_unless_the_same_user_renews_it_by_the_same_mechanism() {
    let node = start(&[
        ("connections.max.reauth.ms", "600000"),
        ("listener.name.sasl.plain.connections.max.reauth.ms", "100"),
    ]);
    let logged_in = || {
        let mut client = having_chosen(&node, "PLAIN");
        assert_eq!(
            client.call(2, &message("\0alice\0sesame")).session_lifetime_ms,
            100
        );
        client
    };
    let mut others = [(); 3].map(|()| logged_in());
    let mut client = logged_in();
    wait_until(|| {
        client.send(9, &MetadataRequest::default());
        client.next_answered().is_none()
    });
    assert_eq!(counted(&node, LoginEvent::Expired), 1);
    // The sessions of the others have ended before that one.
    let renewals = [
        ("PLAIN", "\0alice\0sesame", 0),
        ("PLAIN", "\0bob\0other", FAILED),
        ("SCRAM-SHA-256", "n,,n=alice,r=a", FAILED),
    ];
    for (client, (mechanism, text, code)) in others.iter_mut().zip(renewals) {
        assert_eq!(client.call(1, &handshake(mechanism)).error_code, 0);
        assert_eq!(client.call(2, &message(text)).error_code, code);
        if code != 0 {
            client.assert_closed();
        }
    }
    assert_eq!(
        [LoginEvent::Renewed, LoginEvent::NotRenewed].map(|it| counted(&node, it)),
        [1, 2]
    );
}

#[test]
fn our_own_connections_renew_their_sessions_and_lose_no_request() {
    let node = start(&[("connections.max.reauth.ms", "6000")]);
    add_carol(&node, ScramMechanism::Sha256);
    run(async {
        let connection = open(&node, "SCRAM-SHA-256", CAROL).await.unwrap();
        let begun = std::time::Instant::now();
        while counted(&node, LoginEvent::Renewed) < 2 {
            assert!(begun.elapsed() < 3 * PATIENCE, "it is not renewed");
            connection
                .call(&MetadataRequest::default(), PATIENCE)
                .await
                .unwrap();
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    });
}

#[test]
fn users_and_tokens_of_the_metadata_log_in_by_scram() {
    let node = start(&[("delegation.token.secret.key", "key")]);
    for mechanism in ScramMechanism::ALL {
        let early = run(open(&node, mechanism.name(), CAROL)).unwrap_err();
        add_carol(&node, mechanism);
        let wrong = run(open(&node, mechanism.name(), "username=carol password=crayon")).unwrap_err();
        assert!(matches!(wrong, RequestError::Authentication { .. }), "{wrong}");
        assert_eq!(early, wrong, "nobody is told who exists");
    }
    let create = |options: &str| {
        run(async {
            let connection = open(&node, "SCRAM-SHA-512", options).await?;
            let request = CreateDelegationTokenRequest {
                owner_principal_type: None,
                owner_principal_name: None,
                renewers: Vec::new(),
                max_lifetime_ms: -1,
            };
            connection.call(&request, PATIENCE).await
        })
    };
    let token = create(CAROL).unwrap();
    assert_eq!((token.error_code, &*token.principal_name), (0, "carol"));
    let password = base64::engine::general_purpose::STANDARD.encode(&token.hmac);
    let by_token = |password: &str| {
        format!(
            "username=\"{}\" password=\"{password}\" tokenauth=true",
            token.token_id
        )
    };
    wait_until(|| create(&by_token(&password)).is_ok());
    let another = create(&by_token(&password)).unwrap();
    assert_eq!(
        another.error_code,
        ErrorCode::DelegationTokenRequestNotAllowed.code()
    );
    assert!(matches!(
        create(&by_token("wrong")),
        Err(RequestError::Authentication { .. })
    ));
}

#[test]
fn the_users_of_plain_change_while_a_node_runs() {
    let node = start(&[]);
    let users = format!("{PLAIN_MODULE} required user_dave=new;");
    alter(&mut node.connect(), BROKER, "1", &[(USERS, Some(users.as_str()))]);
    let code = |text: &str| answer_to_plain(&mut stranger(&node), text);
    wait_until(|| code("\0alice\0sesame") == Some(FAILED));
    assert_eq!(code("\0dave\0new"), Some(0));
}

#[test]
fn a_renewal_that_was_begun_does_not_outlast_the_removal_of_its_user() {
    let node = start(&[("connections.max.reauth.ms", "600000")]);
    let mut client = stranger(&node);
    client.log_in_plain("alice", "sesame");
    assert_eq!(client.call(1, &handshake("PLAIN")).error_code, 0);
    let users = format!("{PLAIN_MODULE} required user_dave=new;");
    alter(&mut node.connect(), BROKER, "1", &[(USERS, Some(users.as_str()))]);
    wait_until(|| answer_to_plain(&mut stranger(&node), "\0dave\0new") == Some(0));
    client.send(2, &message("\0alice\0sesame"));
    client.assert_closed();
}

/// The code that a login is answered with; `None` where the connection is closed instead.
fn answer_to_plain(client: &mut Client, text: &str) -> Option<i16> {
    assert_eq!(client.call(1, &handshake("PLAIN")).error_code, 0);
    client.send(1, &message(text));
    client
        .read_frame()
        .map(|frame| i16::from_be_bytes([frame[4], frame[5]]))
}

#[test]
fn renewals_are_no_way_to_guess_faster() {
    let node = start(&[
        ("connections.max.reauth.ms", "600000"),
        ("sasl.server.max.failure.rate.per.ip", "1"),
    ]);
    let mut clients = [(); 30].map(|()| {
        let mut client = stranger(&node);
        client.log_in_plain("alice", "sesame");
        client
    });
    let [own, guessing @ ..] = &mut clients;
    let mut answers = guessing
        .iter_mut()
        .map(|client| answer_to_plain(client, "\0bob\0other"));
    assert!(answers.any(|answer| answer.is_none()));
    assert_eq!(answer_to_plain(own, "\0alice\0sesame"), Some(0));
}

/// One of three nodes that have no listener without SASL: SCRAM between controllers, PLAIN between brokers.
fn formatted(dir: &std::path::Path, id: usize, controllers: &[SocketAddr]) -> NodeConfig {
    let listeners = format!("INSIDE://127.0.0.1:0,CONTROLLER://{}", controllers[id - 1]);
    let scram = format!("{SCRAM_MODULE} required username=node password=sesame;");
    let plain = format!("{PLAIN_MODULE} required username=node password=sesame user_node=sesame;");
    let node_id = id.to_string();
    let own = [
        ("node.id", node_id.as_str()),
        ("listeners", listeners.as_str()),
        (
            "listener.security.protocol.map",
            "INSIDE:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        ),
        ("inter.broker.listener.name", "INSIDE"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.inside.plain.sasl.jaas.config", plain.as_str()),
        (
            "listener.name.controller.sasl.enabled.mechanisms",
            "SCRAM-SHA-256",
        ),
        ("sasl.mechanism.controller.protocol", "SCRAM-SHA-256"),
        (
            "listener.name.controller.scram-sha-256.sasl.jaas.config",
            scram.as_str(),
        ),
    ];
    let config = NodeConfig::from_properties(testkit::settings_in(&dir.join(&node_id), &own)).unwrap();
    let voter = |(id, address): (u8, &SocketAddr)| format!("{id}@{address}:{}", model::Uuid([id; 16]));
    let voters: Vec<String> = (1..).zip(controllers).map(voter).collect();
    let options = FormatOptions {
        initial_controllers: InitialControllers::Given(voters.join(",")),
        // Each node draws another salt.
        scram: vec![Secret::new("SCRAM-SHA-256=[name=node,password=sesame]")],
        ..FormatOptions::standalone("test-cluster-with-sasl")
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    format(&disk, &config, &options, broker::dispatch::now_ms()).unwrap();
    config
}

/// Each waits for a majority.
fn side_by_side<T: Send, R: Send>(all: [T; 3], act: fn(T) -> R) -> [R; 3] {
    std::thread::scope(|scope| {
        let threads = all.map(|one| scope.spawn(move || act(one)));
        threads.map(|thread| thread.join().unwrap())
    })
}

#[test]
fn three_nodes_log_in_to_each_other_from_their_format_on_and_after_all_have_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let controllers = [(); 3].map(|()| free_address());
    let configs = [1, 2, 3].map(|id| formatted(dir.path(), id, &controllers));
    let topic = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: "t".into(),
            num_partitions: 1,
            replication_factor: 3,
            configs: vec![wire::messages::create_topics::CreatableTopicConfig {
                name: "min.insync.replicas".into(),
                value: Some("2".into()),
            }],
            ..CreatableTopic::default()
        }],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    for _ in 0..2 {
        wait_for_closed_sockets();
        let brokers = side_by_side(configs.clone(), |config| Broker::start(config).unwrap());
        let log_in = |broker: &Broker| {
            let mut client = Client::connect(broker.listeners()[0].address);
            client.log_in_plain("node", "sesame");
            client
        };
        let mut clients = brokers.each_ref().map(log_in);
        let is_there = [0, ErrorCode::TopicAlreadyExists.code()];
        wait_until(|| {
            let answer = try_call(log_in(&brokers[0]), 7, &topic);
            answer.is_some_and(|it| is_there.contains(&it.topics[0].error_code))
        });
        // It is acknowledged once a follower has fetched it.
        wait_until(|| {
            clients.iter_mut().any(|client| {
                let mut batch = BatchBuilder::new();
                batch
                    .append(broker::dispatch::now_ms(), None, Some(b"v"), &[])
                    .unwrap();
                try_produce(client, batch.build().unwrap()) == 0
            })
        });
        side_by_side(brokers, Broker::stop);
    }
}
