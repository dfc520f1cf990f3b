//! `DescribeClientQuotas` (KIP-546): the quotas whose entities fit a filter.

use std::collections::BTreeMap;
use std::sync::Arc;

use controller::{CLIENT_ID, IP, USER};
use metadata::image::QuotaEntity;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::describe_client_quotas::{
    DescribeClientQuotasRequest as Request, DescribeClientQuotasResponse as Response, EntityData, EntryData,
    ValueData,
};

use super::wrong;
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// What the texts of an entry take beside its names, about.
const TEXT: usize = 200;

/// The handler.
pub struct DescribeClientQuotas;

impl Handler for DescribeClientQuotas {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::DescribeConfigs);

    fn refusal(_: Request) -> Option<Response> {
        Some(refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let filter = match Filter::of(&request) {
            Ok(filter) => filter,
            Err(why) => return Reply::Now(refused(why)),
        };
        let image = node.metadata.image();
        let mut budget = AnswerBudget::default();
        let mut entries = Vec::new();
        for (entity, quotas) in image.quotas.iter().filter(|(entity, _)| filter.fits(entity)) {
            if let Err(full) = budget.check() {
                return Reply::Now(refused(full.into()));
            }
            let entry = entry(entity, quotas);
            let names: usize = entity.values().flatten().map(|name| name.len()).sum();
            budget.take(std::slice::from_ref(&entry), TEXT + names);
            entries.push(entry);
        }
        Reply::Now(Response {
            error_message: None,
            entries: Some(entries),
            ..Response::default()
        })
    }
}

fn refused(why: Refusal) -> Response {
    Response {
        entries: None,
        ..Response::refused(why)
    }
}

fn entry(entity: &QuotaEntity, quotas: &BTreeMap<Arc<str>, f64>) -> EntryData {
    let parts = entity.iter().map(|(kind, name)| EntityData {
        entity_type: (&**kind).into(),
        entity_name: name.as_deref().map(Into::into),
    });
    let values = quotas.iter().map(|(key, value)| ValueData {
        key: (&**key).into(),
        value: *value,
    });
    EntryData {
        entity: parts.collect(),
        values: values.collect(),
    }
}

/// What an entity has to have, by kind.
struct Filter<'r> {
    parts: BTreeMap<&'r str, Part<'r>>,
    /// And nothing else.
    is_strict: bool,
}

enum Part<'r> {
    /// This name; none for the default.
    Named(Option<&'r str>),
    Any,
}

impl Filter<'_> {
    fn of(request: &Request) -> Result<Filter<'_>, Refusal> {
        let mut parts = BTreeMap::new();
        for component in &request.components {
            let kind = &*component.entity_type;
            if kind.is_empty() {
                return Err(wrong("Invalid empty entity type."));
            }
            if parts.contains_key(kind) {
                return Err(wrong(format!(
                    "Entity type {kind} cannot appear more than once in the filter."
                )));
            }
            if ![USER, CLIENT_ID, IP].contains(&kind) {
                let message = format!("Unsupported entity type {kind}");
                return Err(Refusal::new(ErrorCode::UnsupportedVersion, message));
            }
            let part = match (component.match_type, component.r#match.as_deref()) {
                (0, Some(name)) => Part::Named(Some(name)),
                (1, None) => Part::Named(None),
                (2, None) => Part::Any,
                (0, None) => {
                    return Err(wrong(
                        "Request specified MATCH_TYPE_EXACT, but set match string to null.",
                    ));
                }
                (1 | 2, Some(_)) => {
                    return Err(wrong("A match string is only valid with MATCH_TYPE_EXACT."));
                }
                (other, _) => return Err(wrong(format!("Unknown match type {other}"))),
            };
            parts.insert(kind, part);
        }
        if parts.contains_key(IP) && parts.len() > 1 {
            return Err(wrong(
                "Invalid entity filter component combination. IP filter component should not be used with user or \
                 clientId filter component.",
            ));
        }
        Ok(Filter {
            parts,
            is_strict: request.strict,
        })
    }

    fn fits(&self, entity: &QuotaEntity) -> bool {
        let has = |(kind, part): (&&str, &Part<'_>)| match (entity.get(*kind), part) {
            (Some(name), Part::Named(wanted)) => name.as_deref() == *wanted,
            (Some(_), Part::Any) => true,
            (None, _) => false,
        };
        (!self.is_strict || self.parts.len() == entity.len()) && self.parts.iter().all(has)
    }
}
