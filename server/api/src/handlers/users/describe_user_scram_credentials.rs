//! `DescribeUserScramCredentials` (KIP-554): for which mechanisms users have a password, and nothing of that.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::image::ScramCredentials;
use model::ErrorCode;
use model::acl::Operation;
use security::credential::ScramMechanism;
use wire::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest as Request,
    DescribeUserScramCredentialsResponse as Response, DescribeUserScramCredentialsResult,
};

use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// What the words of a result take beside the name, which stands in them once more.
const TEXT: usize = 100;

/// The handler.
pub struct DescribeUserScramCredentials;

impl Handler for DescribeUserScramCredentials {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::Describe);

    fn refusal(request: Request) -> Option<Response> {
        let code = ErrorCode::ClusterAuthorizationFailed;
        let count = request.users.map_or(0, |users| users.len());
        Some(Response {
            results: vec![DescribeUserScramCredentialsResult::refused(code); count],
            ..Response::refused(code)
        })
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let image = node.metadata.image();
        let mut times_named: BTreeMap<&str, usize> = BTreeMap::new();
        for user in request.users.iter().flatten() {
            *times_named.entry(&*user.name).or_default() += 1;
        }
        if times_named.is_empty() {
            times_named.extend(image.scram.iter().map(|(_, user, _)| (&**user, 1)));
        }
        let (mut budget, mut results) = (AnswerBudget::default(), Vec::new());
        for (user, times) in times_named {
            if let Err(full) = budget.check() {
                return Reply::refused(full);
            }
            let one = described(&image.scram, user, times);
            budget.take(std::slice::from_ref(&one), TEXT + 2 * user.len());
            results.push(one);
        }
        Reply::Now(Response {
            results,
            ..Response::default()
        })
    }
}

fn described(
    credentials: &ScramCredentials,
    user: &str,
    times_named: usize,
) -> DescribeUserScramCredentialsResult {
    let about = DescribeUserScramCredentialsResult {
        user: user.into(),
        ..DescribeUserScramCredentialsResult::default()
    };
    let info = |mechanism: ScramMechanism| {
        let mechanism = mechanism.code();
        let iterations = credentials.of(mechanism, user)?.iterations;
        Some(CredentialInfo {
            mechanism,
            iterations,
        })
    };
    let credential_infos: Vec<_> = ScramMechanism::ALL.into_iter().filter_map(info).collect();
    let (error, words) = if times_named > 1 {
        let words = "Cannot describe SCRAM credentials for the same user twice in a single request";
        (ErrorCode::DuplicateResource, words)
    } else if credential_infos.is_empty() {
        let words = "Attempt to describe a user credential that does not exist";
        (ErrorCode::ResourceNotFound, words)
    } else {
        return DescribeUserScramCredentialsResult {
            credential_infos,
            ..about
        };
    };
    DescribeUserScramCredentialsResult {
        error_code: error.code(),
        error_message: Some(format!("{words}: {user}").into()),
        ..about
    }
}
