//! Which quota bounds whom: the most specific one that is set (KIP-13, KIP-55, KIP-612).

use std::net::IpAddr;
use std::sync::Arc;

use controller::{CLIENT_ID, IP, USER};
use metadata::image::{ClientQuotas, QuotaEntity};

use super::Resource;
use crate::request::RequestContext;

/// Whose use is counted together: a user, a client, a client of a user, or an address.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Holder {
    pub(super) resource: Resource,
    pub(super) names: [Option<Arc<str>>; 2],
}

/// So much a second, for one holder.
#[derive(Clone, Debug)]
pub(super) struct Limit {
    pub(super) holder: Holder,
    pub(super) a_second: f64,
}

/// Who asks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Client<'a> {
    pub(super) user: &'a str,
    pub(super) id: &'a str,
}

impl Client<'_> {
    pub(super) fn of(context: &RequestContext) -> Client<'_> {
        let principal = context.principal();
        Client {
            user: principal.split_once(':').map_or(principal, |(_, name)| name),
            id: context.client_id(),
        }
    }
}

/// Whom a rule names: this one, all that have no rule of their own, or nobody of this kind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Named {
    Own,
    Others,
    Nobody,
}

/// From the most specific to the least, by user and client.
const ORDER: [(Named, Named); 8] = [
    (Named::Own, Named::Own),
    (Named::Own, Named::Others),
    (Named::Own, Named::Nobody),
    (Named::Others, Named::Own),
    (Named::Others, Named::Others),
    (Named::Others, Named::Nobody),
    (Named::Nobody, Named::Own),
    (Named::Nobody, Named::Others),
];

pub(super) fn of_client(quotas: &ClientQuotas, resource: Resource, client: &Client<'_>) -> Option<Limit> {
    let named = |named: Named, name: &str| match named {
        Named::Own => Some(Some(Arc::from(name))),
        Named::Others => Some(None),
        Named::Nobody => None,
    };
    ORDER.into_iter().find_map(|(user, id)| {
        let parts = [
            (USER, named(user, client.user)),
            (CLIENT_ID, named(id, client.id)),
        ];
        let entity: QuotaEntity = parts
            .into_iter()
            .filter_map(|(kind, name)| Some((Arc::from(kind), name?)))
            .collect();
        let a_second = *quotas.of(&entity).get(resource.key())?;
        // Each of those that a rule for all others bounds has it for itself.
        let counted = |named: Named, name: &str| (named != Named::Nobody).then(|| Arc::from(name));
        Some(Limit {
            holder: Holder {
                resource,
                names: [counted(user, client.user), counted(id, client.id)],
            },
            a_second,
        })
    })
}

pub(super) fn of_address(quotas: &ClientQuotas, ip: IpAddr) -> Option<Limit> {
    let ip = ip.to_canonical();
    let name: Arc<str> = ip.to_string().into();
    let resource = Resource::Connections;
    let given = match ip {
        IpAddr::V4(_) => Some(name.clone()),
        // There are many ways to spell one, and Java's is not ours.
        IpAddr::V6(_) => {
            let mut names = quotas.iter().filter_map(|(entity, _)| entity.get(IP)?.as_ref());
            names.find(|name| name.parse() == Ok(ip)).cloned()
        }
    };
    [given, None].into_iter().find_map(|named| {
        let entity = QuotaEntity::from([(Arc::from(IP), named)]);
        Some(Limit {
            a_second: *quotas.of(&entity).get(resource.key())?,
            holder: Holder {
                resource,
                names: [Some(name.clone()), None],
            },
        })
    })
}

#[cfg(test)]
mod tests {
    use metadata::{Delta, Image, MetadataRecord};
    use wire::internal::metadata_log::{ClientQuotaRecord, EntityData};

    use super::*;

    /// Whom a rule bounds, by kinds and names.
    type Entity<'a> = &'a [(&'a str, Option<&'a str>)];

    fn quotas(rules: &[(Entity<'_>, f64)]) -> ClientQuotas {
        let mut image = Image::default();
        for (entity, value) in rules {
            let part = |(kind, name): &(&str, Option<&str>)| EntityData {
                entity_type: (*kind).into(),
                entity_name: name.map(Into::into),
            };
            let record = MetadataRecord::ClientQuota(ClientQuotaRecord {
                entity: entity.iter().map(part).collect(),
                key: match entity[0].0 {
                    IP => "connection_creation_rate".into(),
                    _ => "producer_byte_rate".into(),
                },
                value: *value,
                remove: false,
            });
            image.apply(&record, &mut Delta::default()).unwrap();
        }
        ClientQuotas::clone(&image.quotas)
    }

    #[test]
    fn an_address_is_bounded_however_it_is_spelled() {
        let quotas = quotas(&[
            (&[(IP, Some("0:0:0:0:0:0:0:1"))], 1.0),
            (&[(IP, Some("127.0.0.1"))], 2.0),
        ]);
        let rate = |ip: &str| of_address(&quotas, ip.parse().unwrap()).map(|limit| limit.a_second);
        assert_eq!(
            ["::1", "::ffff:127.0.0.1", "::2"].map(rate),
            [Some(1.0), Some(2.0), None]
        );
    }

    #[test]
    fn the_most_specific_rule_holds_and_each_has_it_for_himself() {
        let quotas = quotas(&[
            (&[(USER, Some("ann")), (CLIENT_ID, Some("app"))], 1.0),
            (&[(USER, Some("ann"))], 2.0),
            (&[(USER, None), (CLIENT_ID, None)], 3.0),
            (&[(CLIENT_ID, Some("app"))], 4.0),
        ]);
        let limit = |user, id| {
            let limit = of_client(&quotas, Resource::Produced, &Client { user, id }).unwrap();
            let names = limit.holder.names.map(|name| name.map(|name| name.to_string()));
            (limit.a_second, names)
        };
        let some = |name: &str| Some(name.to_owned());
        assert_eq!(limit("ann", "app"), (1.0, [some("ann"), some("app")]));
        assert_eq!(limit("ann", "other"), (2.0, [some("ann"), None]));
        assert_eq!(limit("bob", "app"), (3.0, [some("bob"), some("app")]));
        let fetches = of_client(
            &quotas,
            Resource::Fetched,
            &Client {
                user: "ann",
                id: "app",
            },
        );
        assert!(fetches.is_none());
    }
}
