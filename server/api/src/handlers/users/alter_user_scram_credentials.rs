//! `AlterUserScramCredentials` (KIP-554): users get a password, or lose it; each succeeds or fails alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_config::format::credential::{checked_iterations, credential};
use controller::{ScramChange, ScramError, ScramWish, alter_scram_credentials};
use metadata::image::ScramCredential;
use model::ErrorCode;
use model::acl::Operation;
use security::credential::ScramMechanism;
use wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest as Request, AlterUserScramCredentialsResponse as Response,
    AlterUserScramCredentialsResult, ScramCredentialUpsertion,
};

use super::decided;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AlterUserScramCredentials;

impl Handler for AlterUserScramCredentials {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        Some(refused(&request, &ErrorCode::ClusterAuthorizationFailed.into()))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (node, rights) = (node.clone(), node.rights(context));
        // Not by its place: what comes in an Envelope runs where that does.
        Reply::Blocking(Box::new(move || {
            let changes = changes(&request);
            let deleted: BTreeSet<Arc<str>> =
                request.deletions.iter().map(|it| Arc::from(&*it.name)).collect();
            decided(
                &node,
                move |context, _| alter_scram_credentials(context, &changes),
                move |results| {
                    for (user, _) in results.iter().flatten().filter(|(_, altered)| altered.is_ok()) {
                        let did = if deleted.contains(user) { "removed" } else { "set" };
                        rights.did(format_args!("{did} a SCRAM credential of {user}"));
                    }
                },
                move |reply| match reply {
                    Ok(Ok(results)) => {
                        response(results.into_iter().map(|(user, altered)| result(&user, altered)))
                    }
                    Ok(Err(error)) => refused(&request, &error.into()),
                    Err(error) => refused(&request, &error.into()),
                },
            )
        }))
    }
}

/// Deletions come first, as in Apache Kafka.
fn changes(request: &Request) -> Vec<ScramChange> {
    let deletions = request.deletions.iter().map(|deletion| ScramChange {
        user: Arc::from(&*deletion.name),
        wish: known(deletion.mechanism).map(|mechanism| ScramWish::Delete(mechanism.code())),
    });
    let upsertions = request.upsertions.iter().map(|upsertion| ScramChange {
        user: Arc::from(&*upsertion.name),
        wish: wish(upsertion),
    });
    deletions.chain(upsertions).collect()
}

fn wish(asked: &ScramCredentialUpsertion) -> Result<ScramWish, ScramError> {
    let mechanism = known(asked.mechanism)?;
    let made = match asked.stored_key.is_empty() && asked.server_key.is_empty() {
        true => credential(mechanism, &asked.salted_password, &asked.salt, asked.iterations)?,
        false => of_keys(mechanism, asked)?,
    };
    Ok(ScramWish::Set(asked.mechanism, made))
}

/// A credential as another cluster has kept it: nobody knows its salted password.
fn of_keys(
    mechanism: ScramMechanism,
    asked: &ScramCredentialUpsertion,
) -> Result<ScramCredential, ScramError> {
    checked_iterations(asked.iterations)?;
    let lengths = [asked.stored_key.len(), asked.server_key.len()];
    if lengths != [mechanism.key_bytes(); 2] || !asked.salted_password.is_empty() {
        return Err(ScramError::Keys);
    }
    // Copies: a slice would keep the whole request in memory.
    Ok(ScramCredential {
        salt: asked.salt.to_vec().into(),
        stored_key: asked.stored_key.to_vec().into(),
        server_key: asked.server_key.to_vec().into(),
        iterations: asked.iterations,
    })
}

fn known(mechanism: i8) -> Result<ScramMechanism, ScramError> {
    ScramMechanism::from_code(mechanism).ok_or(ScramError::Mechanism)
}

/// The same answer for every user that is named.
fn refused(request: &Request, why: &Refusal) -> Response {
    let deleted = request.deletions.iter().map(|deletion| &*deletion.name);
    let set = request.upsertions.iter().map(|upsertion| &*upsertion.name);
    let users: BTreeSet<&str> = deleted.chain(set).collect();
    response(users.into_iter().map(|user| result(user, Err(why.clone()))))
}

fn result(user: &str, altered: Result<(), impl Into<Refusal>>) -> AlterUserScramCredentialsResult {
    AlterUserScramCredentialsResult {
        user: user.into(),
        ..AlterUserScramCredentialsResult::telling(altered)
    }
}

fn response(results: impl Iterator<Item = AlterUserScramCredentialsResult>) -> Response {
    Response {
        throttle_time_ms: 0,
        results: results.collect(),
    }
}
