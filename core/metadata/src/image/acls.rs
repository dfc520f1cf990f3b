//! The rules of access, and what they say to a question (KIP-801). Super users are not known here.
//!
//! A question costs a few look-ups for the resource's name, for the wildcard and for each length that prefixes have, however
//! many rules there are. A rule with a code of a later release allows nothing, and denies as much as it could mean.

use std::net::IpAddr;
use std::sync::Arc;

use model::acl::{
    EVERYBODY, Filter, Host, Operation, PatternFilter, PatternType, Permission, Resource, ResourceType, Rule,
    WILDCARD,
};
use model::{SharedMap, Uuid};
use wire::internal::metadata_log::{AccessControlEntryRecord, RemoveAccessControlEntryRecord};

use super::ApplyError;
use crate::delta::Delta;
use crate::record::MetadataRecord;

/// The name by which Apache Kafka tries whether resources without rules of their own are open.
const SOME_NAME: &str = "hardcode";

/// One rule of access, its codes as in the record. The order of the fields is that of the index.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    /// The name of the resource.
    pub resource_name: Arc<str>,
    /// Its kind.
    pub resource_type: i8,
    /// Whether the name is literal or a prefix.
    pub pattern_type: i8,
    /// Who.
    pub principal: Arc<str>,
    /// From where.
    pub host: Arc<str>,
    /// What.
    pub operation: i8,
    /// Allowed or denied.
    pub permission_type: i8,
}

impl From<&Rule> for Acl {
    fn from(rule: &Rule) -> Acl {
        Acl {
            resource_name: rule.resource_name.clone(),
            resource_type: rule.resource_type.code(),
            pattern_type: rule.pattern_type.code(),
            principal: rule.principal.clone(),
            host: rule.host.clone(),
            operation: rule.operation.code(),
            permission_type: rule.permission.code(),
        }
    }
}

/// The name, the kind and the pattern type of the resources that rules are about.
type Pattern<'a> = (&'a str, i8, i8);

impl Acl {
    /// The rule, if all its codes are known.
    pub fn rule(&self) -> Option<Rule> {
        Some(Rule {
            resource_type: ResourceType::from_code(self.resource_type)?,
            resource_name: self.resource_name.clone(),
            pattern_type: PatternType::from_code(self.pattern_type)?,
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: Operation::from_code(self.operation)?,
            permission: Permission::from_code(self.permission_type)?,
        })
    }

    /// Whether a filter means it. A code that is not known fits a filter that takes any, so that it can be removed.
    pub fn fits(&self, filter: &Filter) -> bool {
        fn or_any<T>(own: Option<T>, wanted: Option<T>, stand_in: T) -> Option<T> {
            own.or(wanted.is_none().then_some(stand_in))
        }
        let pattern = match filter.pattern_type {
            PatternFilter::Is(pattern) => Some(pattern),
            PatternFilter::Any | PatternFilter::Match => None,
        };
        let rule = || {
            let (kind, operation) = (
                ResourceType::from_code(self.resource_type),
                Operation::from_code(self.operation),
            );
            let permission = Permission::from_code(self.permission_type);
            Some(Rule {
                resource_type: or_any(kind, filter.resource_type, ResourceType::Topic)?,
                resource_name: self.resource_name.clone(),
                pattern_type: or_any(
                    PatternType::from_code(self.pattern_type),
                    pattern,
                    PatternType::Literal,
                )?,
                principal: self.principal.clone(),
                host: self.host.clone(),
                operation: or_any(operation, filter.operation, Operation::All)?,
                permission: or_any(permission, filter.permission, Permission::Deny)?,
            })
        };
        rule().is_some_and(|rule| filter.matches(&rule))
    }

    /// The bytes of its texts.
    pub fn text_bytes(&self) -> usize {
        self.resource_name.len() + self.principal.len() + self.host.len()
    }

    /// The record that makes it.
    pub fn record(&self, id: Uuid) -> MetadataRecord {
        MetadataRecord::AccessControlEntry(AccessControlEntryRecord {
            id,
            resource_type: self.resource_type,
            resource_name: self.resource_name.as_ref().into(),
            pattern_type: self.pattern_type,
            principal: self.principal.as_ref().into(),
            host: self.host.as_ref().into(),
            operation: self.operation,
            permission_type: self.permission_type,
        })
    }

    fn pattern(&self) -> Pattern<'_> {
        (&self.resource_name, self.resource_type, self.pattern_type)
    }

    /// What it says of an operation, to whom and where it applies.
    fn verdict(&self, asked: Operation) -> Option<Permission> {
        let own = Operation::from_code(self.operation);
        if self.permission_type == Permission::Allow.code() {
            return own?.implies(asked).then_some(Permission::Allow);
        }
        let denies = own.is_none_or(|own| own == Operation::All || own == asked);
        denies.then_some(Permission::Deny)
    }
}

/// Somebody who wants to do something.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// Who.
    pub principal: &'a str,
    /// From where.
    pub address: IpAddr,
    /// What.
    pub operation: Operation,
    /// What holds for a resource that no rule is about: `allow.everyone.if.no.acl.found`.
    pub without_rules: Permission,
}

/// What the rules that were looked at say.
#[derive(Default)]
struct Found {
    is_ruled: bool,
    is_allowed: bool,
    is_denied: bool,
}

/// All rules of access.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    by_id: SharedMap<Uuid, Acl>,
    by_resource: SharedMap<(Acl, Uuid), Host>,
    by_principal: SharedMap<(Arc<str>, Uuid), ()>,
    /// How many prefixes there are of each kind of resource and each length.
    prefix_lengths: SharedMap<(i8, usize), usize>,
    /// Those of a pattern type that is not known: they may be about any resource of their kind.
    strange: SharedMap<Uuid, Acl>,
    text_bytes: usize,
}

impl Acls {
    /// Every rule, by id.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &Acl)> {
        self.by_id.iter().map(|(id, acl)| (*id, acl))
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// The bytes of all their texts.
    pub fn text_bytes(&self) -> usize {
        self.text_bytes
    }

    /// Whether this very rule is there.
    pub fn contains(&self, acl: &Acl) -> bool {
        let mut from = self.by_resource.iter_after(|(other, _)| other < acl);
        from.next().is_some_and(|((other, _), _)| other == acl)
    }

    /// Rules among which are all that fit a filter: few, where it names a resource or a principal.
    pub fn candidates<'a>(&'a self, filter: &'a Filter) -> Box<dyn Iterator<Item = (Uuid, &'a Acl)> + 'a> {
        let name = filter
            .resource_name
            .as_deref()
            .filter(|_| filter.pattern_type != PatternFilter::Match);
        let entry = |((acl, id), _): (&'a (Acl, Uuid), &'a Host)| (*id, acl);
        match (
            name,
            filter.principal.as_deref(),
            filter.resource_type,
            filter.pattern_type,
        ) {
            (Some(name), Some(principal), Some(kind), PatternFilter::Is(pattern)) => {
                Box::new(self.of((name, kind.code(), pattern.code()), principal).map(entry))
            }
            (Some(name), ..) => {
                let from = self
                    .by_resource
                    .iter_after(move |(acl, _)| &*acl.resource_name < name);
                Box::new(
                    from.map(entry)
                        .take_while(move |(_, acl)| &*acl.resource_name == name),
                )
            }
            (None, Some(principal), ..) => Box::new(self.of_principal(principal)),
            (None, None, ..) => Box::new(self.by_resource.iter().map(entry)),
        }
    }

    /// Whether the rules let somebody do something to a resource: none denies it, and one allows it.
    pub fn allow(&self, question: &Question<'_>, resource: Resource<'_>) -> bool {
        let mut found = Found::default();
        self.look_beyond(question, resource, &mut found);
        self.look(
            question,
            (resource.name, resource.kind.code(), PatternType::Literal.code()),
            &mut found,
        );
        match found.is_ruled {
            true => found.is_allowed && !found.is_denied,
            false => question.without_rules == Permission::Allow,
        }
    }

    /// Whether there is a resource of a kind to which they let somebody do something (KIP-679). It costs what is theirs.
    pub fn allow_some(&self, question: &Question<'_>, kind: ResourceType) -> bool {
        let opens = |acl: &Acl| {
            let resource = Resource::new(kind, &acl.resource_name);
            let mut found = Found::default();
            match PatternType::from_code(acl.pattern_type) {
                Some(PatternType::Literal) if resource.name != WILDCARD => {
                    return self.allow(question, resource);
                }
                Some(PatternType::Literal) => self.look_at_all(question, kind, &mut found),
                // A denial of single names, or of longer prefixes, leaves others.
                Some(PatternType::Prefixed) => self.look_beyond(question, resource, &mut found),
                None => return false,
            }
            !found.is_denied
        };
        let mut own = self
            .of_principal(question.principal)
            .chain(self.of_principal(EVERYBODY));
        self.allow(question, Resource::new(kind, SOME_NAME))
            || own.any(|(_, acl)| {
                acl.resource_type == kind.code()
                    && acl.verdict(question.operation) == Some(Permission::Allow)
                    && Host::of(&acl.host).contains(question.address)
                    && opens(acl)
            })
    }

    /// Looks at the rules that are about a resource and others with it.
    fn look_beyond(&self, question: &Question<'_>, resource: Resource<'_>, found: &mut Found) {
        self.look_at_all(question, resource.kind, found);
        let kind = resource.kind.code();
        let lengths = self
            .prefix_lengths
            .iter_after(|(other, _)| *other < kind)
            .map(|(key, _)| *key);
        for (_, length) in lengths.take_while(|key| *key <= (kind, resource.name.len())) {
            if let Some(prefix) = resource.name.get(..length) {
                self.look(question, (prefix, kind, PatternType::Prefixed.code()), found);
            }
        }
    }

    /// Looks at the rules that are, or may be, about all resources of a kind.
    fn look_at_all(&self, question: &Question<'_>, kind: ResourceType, found: &mut Found) {
        self.look(
            question,
            (WILDCARD, kind.code(), PatternType::Literal.code()),
            found,
        );
        for (_, acl) in self
            .strange
            .iter()
            .filter(|(_, acl)| acl.resource_type == kind.code())
        {
            found.is_ruled = true;
            found.is_denied |= [question.principal, EVERYBODY].contains(&&*acl.principal)
                && Host::of(&acl.host).contains(question.address)
                && acl.verdict(question.operation) == Some(Permission::Deny);
        }
    }

    fn look(&self, question: &Question<'_>, pattern: Pattern<'_>, found: &mut Found) {
        let mut from = self.by_resource.iter_after(|(acl, _)| acl.pattern() < pattern);
        if from.next().is_none_or(|((acl, _), _)| acl.pattern() != pattern) {
            return;
        }
        found.is_ruled = true;
        for ((acl, _), host) in self
            .of(pattern, question.principal)
            .chain(self.of(pattern, EVERYBODY))
        {
            match acl
                .verdict(question.operation)
                .filter(|_| host.contains(question.address))
            {
                Some(Permission::Allow) => found.is_allowed = true,
                Some(Permission::Deny) => found.is_denied = true,
                None => {}
            }
        }
    }

    fn of<'a>(
        &'a self,
        pattern: Pattern<'a>,
        principal: &'a str,
    ) -> impl Iterator<Item = (&'a (Acl, Uuid), &'a Host)> {
        let place = move |acl: &Acl| (acl.pattern(), &*acl.principal).cmp(&(pattern, principal));
        let from = self.by_resource.iter_after(move |(acl, _)| place(acl).is_lt());
        from.take_while(move |((acl, _), _)| place(acl).is_eq())
    }

    fn of_principal<'a>(&'a self, principal: &'a str) -> impl Iterator<Item = (Uuid, &'a Acl)> {
        let from = self
            .by_principal
            .iter_after(move |(other, _)| &**other < principal);
        from.take_while(move |((other, _), _)| &**other == principal)
            .filter_map(|((_, id), _)| Some((*id, self.by_id.get(id)?)))
    }

    pub(super) fn add(&mut self, record: &AccessControlEntryRecord, delta: &mut Delta) {
        let id = record.id;
        delta.acls.insert(id);
        self.take(id);
        let acl = Acl {
            resource_type: record.resource_type,
            resource_name: Arc::from(&*record.resource_name),
            pattern_type: record.pattern_type,
            principal: Arc::from(&*record.principal),
            host: Arc::from(&*record.host),
            operation: record.operation,
            permission_type: record.permission_type,
        };
        match PatternType::from_code(acl.pattern_type) {
            Some(PatternType::Literal) => {}
            Some(PatternType::Prefixed) => {
                let key = (acl.resource_type, acl.resource_name.len());
                let count = self.prefix_lengths.get(&key).copied().unwrap_or(0);
                self.prefix_lengths.insert(key, count + 1);
            }
            None => drop(self.strange.insert(id, acl.clone())),
        }
        self.text_bytes += acl.text_bytes();
        self.by_principal.insert((acl.principal.clone(), id), ());
        self.by_resource.insert((acl.clone(), id), Host::of(&acl.host));
        self.by_id.insert(id, acl);
    }

    pub(super) fn remove(
        &mut self,
        record: &RemoveAccessControlEntryRecord,
        delta: &mut Delta,
    ) -> Result<(), ApplyError> {
        delta.acls.insert(record.id);
        self.take(record.id)
            .ok_or(ApplyError::UnknownAcl { id: record.id })
    }

    /// Takes a rule out of every index, if it is there.
    fn take(&mut self, id: Uuid) -> Option<()> {
        let (_, acl) = self.by_id.remove(&id)?;
        if acl.pattern_type == PatternType::Prefixed.code() {
            let key = (acl.resource_type, acl.resource_name.len());
            if let Some((_, count @ 2..)) = self.prefix_lengths.remove(&key) {
                self.prefix_lengths.insert(key, count - 1);
            }
        }
        self.strange.remove(&id);
        self.text_bytes -= acl.text_bytes();
        self.by_principal.remove(&(acl.principal.clone(), id));
        self.by_resource.remove(&(acl, id));
        Some(())
    }

    pub(super) fn write(&self, out: &mut dyn FnMut(MetadataRecord)) {
        self.iter().for_each(|(id, acl)| out(acl.record(id)));
    }
}
