//! Rules of access: the image's indexes answer questions and filters as a walk over all rules does.
//!
//! Each line is four bytes of codes, then a name, a principal and a host with blanks between them. The first is the question
//! and the filter; the others are rules, or with a `-` in front take one away.

#![no_main]

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use libfuzzer_sys::fuzz_target;
use metadata::image::{Acl, Acls, Question};
use metadata::{Delta, Image, MetadataRecord};
use model::Uuid;
use model::acl::{EVERYBODY, Filter, Host, Operation, PatternFilter, PatternType, Permission, Resource, ResourceType, Rule};
use wire::internal::metadata_log::RemoveAccessControlEntryRecord;

fuzz_target!(|data: &[u8]| {
    let mut lines = data.split(|byte| *byte == b'\n');
    let Some((asked, choice)) = lines.next().and_then(|line| Some((rule(line.get(1..)?)?, line[0]))) else { return };
    let (mut image, mut rules) = (Image::default(), BTreeMap::new());
    for (number, line) in (0..8_u8).zip(lines) {
        let record = if let [b'-', which, ..] = line {
            if rules.remove(&(which % 8)).is_none() {
                continue;
            }
            MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id: Uuid([which % 8 + 1; 16]) })
        } else {
            let Some(rule) = rule(line) else { continue };
            Acl::from(&*rules.entry(number).or_insert(rule)).record(Uuid([number + 1; 16]))
        };
        image.apply(&record, &mut Delta::default()).expect("a rule fits any image");
    }
    let rules: Vec<Rule> = rules.into_values().collect();
    ask(&image.acls, &rules, &asked);
    filter(&image.acls, &rules, &asked, choice);
});

fn rule(line: &[u8]) -> Option<Rule> {
    fn one<T: Copy>(of: &[T], byte: u8) -> T {
        of[usize::from(byte) % of.len()]
    }
    let (codes, texts) = line.split_first_chunk::<4>()?;
    let mut texts = str::from_utf8(texts).ok()?.split(' ');
    Some(Rule {
        resource_type: one(ResourceType::ALL, codes[0]),
        pattern_type: one(PatternType::ALL, codes[1]),
        operation: one(Operation::ALL, codes[2]),
        permission: one(Permission::ALL, codes[3]),
        resource_name: texts.next()?.into(),
        principal: texts.next()?.into(),
        host: texts.next()?.into(),
    })
}

fn ask(acls: &Acls, rules: &[Rule], asked: &Rule) {
    let question = Question {
        principal: &asked.principal,
        address: asked.host.parse().unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        operation: asked.operation,
        without_rules: asked.permission,
    };
    let about = || rules.iter().filter(|it| it.resource_type == asked.resource_type && it.covers(&asked.resource_name));
    let saying = |permission: Permission| {
        about().filter(move |it| {
            it.permission == permission
                && [question.principal, EVERYBODY].contains(&&*it.principal)
                && Host::of(&it.host).contains(question.address)
        })
    };
    let is_denied = saying(Permission::Deny).any(|it| [Operation::All, asked.operation].contains(&it.operation));
    let is_allowed = saying(Permission::Allow).any(|it| it.operation.implies(asked.operation));
    let is_open = about().next().is_none() && asked.permission == Permission::Allow;
    let allows = acls.allow(&question, Resource::new(asked.resource_type, &asked.resource_name));
    assert_eq!(allows, is_open || is_allowed && !is_denied);
    let _ = acls.allow_some(&question, asked.resource_type);
}

/// The bits of `choice` say what the filter names.
fn filter(acls: &Acls, rules: &[Rule], asked: &Rule, choice: u8) {
    let names = |bit: u8| choice & (1 << bit) != 0;
    let filter = Filter {
        resource_type: names(0).then_some(asked.resource_type),
        resource_name: names(1).then(|| asked.resource_name.clone()),
        principal: names(2).then(|| asked.principal.clone()),
        host: names(3).then(|| asked.host.clone()),
        operation: names(4).then_some(asked.operation),
        permission: names(5).then_some(asked.permission),
        pattern_type: PatternFilter::ALL[usize::from(choice >> 6)],
    };
    let found = acls.candidates(&filter).filter(|(_, acl)| acl.fits(&filter)).count();
    assert_eq!(found, rules.iter().filter(|it| filter.matches(it)).count());
}
