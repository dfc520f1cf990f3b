//! Delegation tokens.

use controller::{
    ChangeToken, CreateToken, TokenError, TokenLifetimes, create_token, expire_token, remove_expired_tokens,
    renew_token,
};

use crate::Cluster;

const LIFETIMES: TokenLifetimes = TokenLifetimes {
    max_ms: 700,
    renewal_ms: 100,
};

fn wanted(max_lifetime_ms: i64) -> CreateToken {
    CreateToken {
        owner: "User:owner".into(),
        requester: "User:requester".into(),
        renewers: vec!["User:renewer".into()],
        max_lifetime_ms,
    }
}

/// Makes a token at the time 1,000: its id, when it expires, and when at the latest.
fn create(cluster: &mut Cluster, wanted: CreateToken) -> Result<(String, i64, i64), TokenError> {
    let made = cluster.decide(|context, entropy| create_token(context, wanted, LIFETIMES, 1_000, entropy));
    made.map(|(id, token)| (id, token.expiration_timestamp_ms, token.max_timestamp_ms))
}

fn change(id: &str, user: &str, period_ms: i64) -> ChangeToken {
    ChangeToken {
        id: Some(id.into()),
        principal: format!("User:{user}").into(),
        period_ms,
    }
}

fn renew(cluster: &mut Cluster, change: &ChangeToken, now_ms: i64) -> Result<i64, TokenError> {
    cluster.decide(|context, _| renew_token(context, change, LIFETIMES, now_ms))
}

fn expire(cluster: &mut Cluster, change: &ChangeToken, now_ms: i64) -> Result<i64, TokenError> {
    cluster.decide(|context, _| expire_token(context, change, now_ms))
}

#[test]
fn a_token_holds_as_long_as_it_is_wanted_and_may() {
    let mut cluster = Cluster::empty();
    for (lifetime_ms, ends) in [
        (-1, (1_100, 1_700)),
        (i64::MAX, (1_100, 1_700)),
        (50, (1_050, 1_050)),
    ] {
        let (id, expires, at_latest) = create(&mut cluster, wanted(lifetime_ms)).unwrap();
        assert_eq!((expires, at_latest), ends);
        let kept = cluster.image().delegation_tokens.get(&id).unwrap();
        assert!(
            kept.principals()
                .eq(["User:owner", "User:requester", "User:renewer"])
        );
    }
    let mut old = Cluster::formatted(Some("3.6-IV1"));
    assert_eq!(create(&mut old, wanted(-1)), Err(TokenError::Unsupported));
}

#[test]
fn owner_and_renewers_renew_a_token_until_its_latest_end_and_nobody_after_it_has_expired() {
    let cluster = &mut Cluster::empty();
    let (id, ..) = create(cluster, wanted(250)).unwrap();
    assert_eq!(renew(cluster, &change(&id, "owner", 30), 1_050), Ok(1_080));
    assert_eq!(
        renew(cluster, &change(&id, "renewer", i64::MAX), 1_080),
        Ok(1_180)
    );
    assert_eq!(
        renew(cluster, &change(&id, "requester", -1), 1_100),
        Err(TokenError::Foreign)
    );
    assert_eq!(renew(cluster, &change(&id, "owner", -1), 1_170), Ok(1_250));
    assert_eq!(
        renew(cluster, &change(&id, "owner", -1), 1_251),
        Err(TokenError::Expired)
    );
    assert_eq!(
        renew(cluster, &change("other", "owner", -1), 1_000),
        Err(TokenError::NotFound)
    );
}

#[test]
fn a_token_is_ended_after_a_period_or_at_once() {
    let cluster = &mut Cluster::empty();
    let (id, ..) = create(cluster, wanted(-1)).unwrap();
    assert_eq!(
        expire(cluster, &change(&id, "stranger", -1), 1_000),
        Err(TokenError::Foreign)
    );
    assert_eq!(expire(cluster, &change(&id, "owner", i64::MAX), 1_000), Ok(1_700));
    assert_eq!(expire(cluster, &change(&id, "renewer", 0), 1_010), Ok(1_010));
    assert_eq!(
        expire(cluster, &change(&id, "owner", 500), 1_011),
        Err(TokenError::Expired)
    );
    assert_eq!(expire(cluster, &change(&id, "owner", -1), 1_020), Ok(1_020));
    assert_eq!(cluster.image().delegation_tokens.get(&id), None);
}

#[test]
fn tokens_that_have_expired_are_removed_in_portions() {
    let mut cluster = Cluster::empty();
    let (lasting, ..) = create(&mut cluster, wanted(-1)).unwrap();
    let (id, ..) = create(&mut cluster, wanted(10)).unwrap();
    let short = cluster.image().delegation_tokens.get(&id).unwrap().clone();
    cluster.write((0..1_000).map(|id| short.record(&id.to_string())).collect());
    let mut remove = || cluster.decide(|context, _| remove_expired_tokens(context, 1_050));
    assert_eq!([remove(), remove()], [true, false]);
    let left = cluster.image().delegation_tokens.iter();
    assert!(left.map(|(id, _)| &**id).eq([&*lasting]));
}

#[test]
fn nobody_takes_the_room_of_all_tokens() {
    let mut cluster = Cluster::empty();
    let large = |requester: &str, bytes: usize| CreateToken {
        requester: requester.into(),
        renewers: vec!["r".repeat(bytes).into()],
        ..wanted(-1)
    };
    assert_eq!(create(&mut cluster, large("a", 32 << 10)), Err(TokenError::Large));
    let mut fill = |requester: &str| {
        let made = std::iter::repeat_with(|| create(&mut cluster, large(requester, 31 << 10)));
        made.take(1_000).take_while(Result::is_ok).count()
    };
    let counts = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"].map(&mut fill);
    assert!(
        (250..270).contains(&counts[0]) && counts[7] == counts[0],
        "{counts:?}"
    );
    assert!(counts[8] < 8 && counts[9] == 0, "{counts:?}");
}
