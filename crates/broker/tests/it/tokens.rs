//! Delegation tokens: who gets, sees, renews and ends one.

use bytes::Bytes;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use security::Secret;
use security::credential::token_hmac;
use testkit::Poll;
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};
use wire::messages::delete_topics::DeleteTopicsRequest;
use wire::messages::describe_delegation_token::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest,
};
use wire::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use wire::messages::renew_delegation_token::RenewDelegationTokenRequest;

use crate::support::{Client, Node};
use crate::{rights, users};

/// Users log in on `USERS`. Who comes by `PLAINTEXT`, as nodes do, may do everything.
pub(crate) const SECURED: [(&str, &str); 9] = [
    (
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
    ),
    ("inter.broker.listener.name", "PLAINTEXT"),
    ("sasl.enabled.mechanisms", "PLAIN"),
    (
        "listener.name.users.plain.sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"p\" user_bob=\"p\" user_eve=\"p\";",
    ),
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("super.users", "User:ANONYMOUS"),
    ("delegation.token.secret.key", "key"),
    ("delegation.token.expiry.check.interval.ms", "100"),
    (
        "listeners",
        "PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
    ),
];

pub(crate) fn logged_in(node: &Node, user: &str) -> Client {
    let mut client = Client::connect(node.address_of("USERS"));
    client.log_in_plain(user, "p");
    client
}

/// A token of `owner`, or of who asks if that is empty, which bob may renew.
fn wanted(owner: &str) -> CreateDelegationTokenRequest {
    CreateDelegationTokenRequest {
        owner_principal_type: Some("User".into()),
        owner_principal_name: Some(owner.into()),
        renewers: vec![CreatableRenewers {
            principal_type: "User".into(),
            principal_name: "bob".into(),
        }],
        max_lifetime_ms: -1,
    }
}

fn renew(client: &mut Client, hmac: &Bytes) -> i16 {
    let request = RenewDelegationTokenRequest {
        hmac: hmac.clone(),
        renew_period_ms: -1,
    };
    client.call(2, &request).error_code
}

fn expire(client: &mut Client, hmac: &Bytes, expiry_time_period_ms: i64) -> i16 {
    let request = ExpireDelegationTokenRequest {
        hmac: hmac.clone(),
        expiry_time_period_ms,
    };
    client.call(2, &request).error_code
}

/// The HMACs that somebody is shown: of all tokens, or of those in which a user has a part.
fn seen(client: &mut Client, user: Option<&str>) -> Result<Vec<Bytes>, i16> {
    let owners = user.map(|user| {
        vec![DescribeDelegationTokenOwner {
            principal_type: "User".into(),
            principal_name: user.into(),
        }]
    });
    let answer = client.call(3, &DescribeDelegationTokenRequest { owners });
    match answer.error_code {
        0 => Ok(answer.tokens.into_iter().map(|token| token.hmac).collect()),
        error => Err(error),
    }
}

fn allow_eve(node: &Node, operation: Operation, kind: ResourceType, name: &str) {
    let creations = vec![AclCreation {
        resource_type: kind as i8,
        resource_name: name.into(),
        resource_pattern_type: 3,
        principal: "User:eve".into(),
        host: "*".into(),
        operation: operation as i8,
        permission_type: 3,
    }];
    let answer = node.connect().call(3, &CreateAclsRequest { creations });
    assert_eq!(answer.results[0].error_code, 0);
}

#[test]
fn a_token_is_made_renewed_and_ended_through_a_broker_that_is_no_controller() {
    let node = Node::start(&SECURED);
    let listeners = ("listeners", "PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0");
    let broker = node.another_broker("2", &[&SECURED[..], &[listeners]].concat());
    let [ann, bob, eve] = &mut ["ann", "bob", "eve"].map(|user| logged_in(&broker, user));
    let made = ann.call(3, &wanted(""));
    assert_eq!((made.error_code, &*made.principal_name), (0, "ann"));
    assert_eq!(made.hmac, token_hmac(&Secret::new("key"), &made.token_id));
    assert_eq!(made.expiry_timestamp_ms - made.issue_timestamp_ms, 86_400_000);
    assert_eq!(seen(bob, Some("ann")), Ok(vec![made.hmac.clone()]));
    assert_eq!(seen(bob, Some("eve")), Ok(Vec::new()));
    assert_eq!(seen(eve, None), Ok(Vec::new()));
    assert_eq!(renew(bob, &made.hmac), 0);
    assert_eq!(
        renew(eve, &made.hmac),
        ErrorCode::DelegationTokenOwnerMismatch.code()
    );
    let not_found = ErrorCode::DelegationTokenNotFound.code();
    assert_eq!(renew(ann, &made.hmac.slice(1..)), not_found);
    assert_eq!(expire(ann, &made.hmac, -1), 0);
    assert_eq!(renew(ann, &made.hmac), not_found);
    // One whose time is over is removed by the controller.
    let second = ann.call(1, &wanted(""));
    assert_eq!(expire(ann, &second.hmac, 0), 0);
    Poll::new(60, 50).until("it is still there", || seen(ann, None) == Ok(Vec::new()));
    // Not even a super user, who has not said who it is.
    let not_allowed = ErrorCode::DelegationTokenRequestNotAllowed.code();
    for address in [broker.address(), node.address_of("CONTROLLER")] {
        let nobody = &mut Client::connect(address);
        assert_eq!(nobody.call(3, &wanted("ann")).error_code, not_allowed);
        assert_eq!(
            [renew(nobody, &made.hmac), expire(nobody, &made.hmac, -1)],
            [not_allowed; 2]
        );
        assert_eq!(seen(nobody, None), Err(not_allowed));
    }
}

#[test]
fn the_tokens_of_others_are_made_and_seen_by_rules_alone() {
    let node = Node::start(&SECURED);
    let [ann, bob, eve] = &mut ["ann", "bob", "eve"].map(|user| logged_in(&node, user));
    let refused = ErrorCode::DelegationTokenAuthorizationFailed.code();
    assert_eq!(eve.call(3, &wanted("joe")).error_code, refused);
    allow_eve(&node, Operation::CreateTokens, ResourceType::User, "*");
    let of_joe = eve.call(3, &wanted("joe"));
    assert_eq!(
        (&*of_joe.principal_name, &*of_joe.token_requester_principal_name),
        ("joe", "eve")
    );
    assert_eq!(expire(bob, &of_joe.hmac, -1), 0);
    let of_group = CreateDelegationTokenRequest {
        owner_principal_type: Some("Group".into()),
        ..wanted("joe")
    };
    assert_eq!(
        eve.call(3, &of_group).error_code,
        ErrorCode::InvalidPrincipalType.code()
    );
    let (of_ann, of_bob) = (ann.call(3, &wanted("")), bob.call(3, &wanted("")));
    allow_eve(
        &node,
        Operation::Describe,
        ResourceType::DelegationToken,
        &of_bob.token_id,
    );
    assert_eq!(seen(eve, None), Ok(vec![of_bob.hmac]));
    allow_eve(&node, Operation::DescribeTokens, ResourceType::User, "User:ann");
    assert_eq!(seen(eve, Some("ann")), Ok(vec![of_ann.hmac]));
}

#[test]
fn there_are_no_tokens_without_a_key() {
    let node = Node::start(&[&SECURED[..], &[("delegation.token.secret.key", "")]].concat());
    let ann = &mut logged_in(&node, "ann");
    let disabled = ErrorCode::DelegationTokenAuthDisabled.code();
    assert_eq!(ann.call(3, &wanted("")).error_code, disabled);
    assert_eq!(
        [renew(ann, &Bytes::new()), expire(ann, &Bytes::new(), -1)],
        [disabled; 2]
    );
    assert_eq!(seen(ann, None), Err(disabled));
}

#[test]
fn the_audit_log_names_the_tokens_users_and_topics_that_were_changed() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("audit");
    let audited = [("audit.log.file", file.to_str().unwrap())];
    let mut node = Node::start(&[&SECURED[..], &audited[..]].concat());
    let (ann, admin) = (&mut logged_in(&node, "ann"), &mut node.connect());
    let made = ann.call(3, &wanted(""));
    assert_eq!(expire(ann, &made.hmac, -1), 0);
    assert_eq!(users::alter(admin, &[], vec![users::set("eve", 1, 4096)]), [0]);
    assert_eq!(users::alter(admin, &[("eve", 1)], Vec::new()), [0]);
    assert_eq!(rights::create(admin, "t").error_code, 0);
    let delete = DeleteTopicsRequest {
        topic_names: vec!["t".into()],
        ..DeleteTopicsRequest::default()
    };
    assert_eq!(admin.call(5, &delete).responses[0].error_code, 0);
    node.stop();
    let log = std::fs::read_to_string(&file).unwrap();
    for change in [
        format!("created delegation token {} for User:ann", &*made.token_id).as_str(),
        format!(
            "set the expiry timestamp of delegation token {} to ",
            &*made.token_id
        )
        .as_str(),
        "set a SCRAM credential of eve",
        "removed a SCRAM credential of eve",
        "created topic t",
        "deleted topic t",
    ] {
        assert_eq!(log.matches(change).count(), 1, "{change} in {log}");
    }
}
