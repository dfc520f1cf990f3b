//! CreateAcls and DeleteAcls: the rules of access (KIP-140, KIP-801, KIP-1276). Who may change them is not asked here.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::Acl;
use model::ErrorCode;
use model::acl::{CLUSTER_NAME, Filter, Host, ResourceType, Rule};
use wire::internal::metadata_log::RemoveAccessControlEntryRecord;

use crate::alter_configs::{BYTES_MAX, ENTRY_BYTES, RECORDS_MAX};
use crate::{Context, Decision, Entropy, random_uuid};

/// The rules, or the filters, of one request.
pub const ACLS_PER_REQUEST_MAX: usize = RECORDS_MAX;
/// The bytes of a rule's name, of its principal and of its host.
const TEXT_BYTES_MAX: usize = 4096;
/// What all rules may take: some 450,000 with names of the usual length.
const HELD_BYTES_MAX: usize = 256 << 20;
/// What the rules in the answer to a deletion may take.
const LISTED_BYTES_MAX: usize = 32 << 20;
/// How often one request may have a rule compared with a filter: heartbeats wait meanwhile.
const COMPARISONS_MAX: usize = 4_000_000;
/// The level of `metadata.version` from which all nodes know networks as hosts.
const NETWORKS_NEED: i16 = 32;

/// Why a rule is not made, or nothing is removed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AclError {
    /// A cluster by another name.
    #[error("The only valid name for the CLUSTER resource is {CLUSTER_NAME}")]
    ClusterName,
    /// A resource without a name.
    #[error("Invalid empty resource name")]
    NoName,
    /// A principal without a type.
    #[error("Invalid principal `{0}`: expected TYPE:NAME, such as User:alice")]
    Principal(Arc<str>),
    /// No host.
    #[error("The host must not be empty; use * for any host")]
    NoHost,
    /// A network that is none.
    #[error("Invalid CIDR notation '{0}': expected ADDRESS/PREFIX, such as 10.0.0.0/8")]
    Network(Arc<str>),
    /// A network that not all nodes might know as one.
    #[error("CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.")]
    NoNetworksYet,
    /// A text that nobody has.
    #[error("The resource name, principal and host of an ACL must not exceed {TEXT_BYTES_MAX} bytes each")]
    LongText,
    /// More than one request may make.
    #[error("A request can create at most {ACLS_PER_REQUEST_MAX} ACLs, with {BYTES_MAX} bytes of names")]
    TooManyMade,
    /// More than the cluster keeps.
    #[error("ACLs reached their limit of {HELD_BYTES_MAX} bytes; remove some, or use prefixed patterns")]
    Full,
    /// More than one request may remove.
    #[error("Cannot remove more than {ACLS_PER_REQUEST_MAX} acls in a single delete operation.")]
    TooManyRemoved,
    /// More than one request may look at, or be told of.
    #[error("Too many or too broad ACL filters in one request; send fewer at a time")]
    TooManyFilters,
}

impl AclError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        match self {
            AclError::ClusterName
            | AclError::NoName
            | AclError::Principal(_)
            | AclError::NoHost
            | AclError::Network(_)
            | AclError::LongText
            | AclError::TooManyRemoved
            | AclError::TooManyFilters => ErrorCode::InvalidRequest,
            AclError::NoNetworksYet => ErrorCode::UnsupportedVersion,
            AclError::TooManyMade | AclError::Full => ErrorCode::PolicyViolation,
        }
    }
}

/// Decides on new rules, each by itself; but of too many none is made, for half of them might allow what the rest denies.
/// One that is there already succeeds.
pub fn create_acls(
    context: &Context<'_>,
    rules: &[Rule],
    entropy: Entropy<'_>,
) -> Decision<Vec<Result<(), AclError>>> {
    let present = &context.image.acls;
    let checked: Vec<_> = rules.iter().map(|rule| check(context, rule)).collect();
    let sound = rules.iter().zip(&checked).filter(|(_, checked)| checked.is_ok());
    let new: BTreeSet<Acl> = sound
        .map(|(rule, _)| Acl::from(rule))
        .filter(|acl| !present.contains(acl))
        .collect();
    let bytes: usize = new.iter().map(Acl::text_bytes).sum();
    let held = present.text_bytes() + bytes + (present.count() + new.len()) * ENTRY_BYTES;
    let refuse = |error| Decision::without_records(vec![Err(error); rules.len()]);
    if new.len() > ACLS_PER_REQUEST_MAX || bytes > BYTES_MAX {
        return refuse(AclError::TooManyMade);
    }
    if !new.is_empty() && held > HELD_BYTES_MAX {
        return refuse(AclError::Full);
    }
    Decision {
        records: new.iter().map(|acl| acl.record(random_uuid(entropy))).collect(),
        reply: checked,
    }
}

fn check(context: &Context<'_>, rule: &Rule) -> Result<(), AclError> {
    let texts = [&rule.resource_name, &rule.principal, &rule.host];
    let is_network = rule.host.contains('/');
    if texts.iter().any(|text| text.len() > TEXT_BYTES_MAX) {
        Err(AclError::LongText)
    } else if rule.resource_type == ResourceType::Cluster && &*rule.resource_name != CLUSTER_NAME {
        Err(AclError::ClusterName)
    } else if rule.resource_name.is_empty() {
        Err(AclError::NoName)
    } else if !rule.principal.contains(':') {
        Err(AclError::Principal(rule.principal.clone()))
    } else if rule.host.is_empty() {
        Err(AclError::NoHost)
    } else if is_network && context.image.features.metadata_version() < Some(NETWORKS_NEED) {
        Err(AclError::NoNetworksYet)
    } else if is_network && Host::of(&rule.host) == Host::Nowhere {
        Err(AclError::Network(rule.host.clone()))
    } else {
        Ok(())
    }
}

/// Decides to remove what fits any of the filters, all or nothing, and tells for each filter what fitted it.
pub fn delete_acls(context: &Context<'_>, filters: &[Filter]) -> Decision<Result<Vec<Vec<Acl>>, AclError>> {
    let mut removed = BTreeSet::new();
    let (mut comparisons, mut listed) = (0, 0);
    let mut reply = Vec::new();
    for filter in filters {
        let mut fitting = Vec::new();
        for (id, acl) in context.image.acls.candidates(filter) {
            comparisons += 1;
            if acl.fits(filter) {
                removed.insert(id);
                listed += size_of::<Acl>() + acl.text_bytes();
                fitting.push(acl.clone());
            }
            if removed.len() > ACLS_PER_REQUEST_MAX {
                return Decision::refused(AclError::TooManyRemoved);
            }
            if comparisons > COMPARISONS_MAX || listed > LISTED_BYTES_MAX {
                return Decision::refused(AclError::TooManyFilters);
            }
        }
        reply.push(fitting);
    }
    let removal = |id| MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id });
    Decision::granted(removed.into_iter().map(removal).collect(), reply)
}
