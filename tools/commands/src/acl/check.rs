//! `gracchus acl check`: which rule decides. It reads rules, and knows neither the super users nor the settings of nodes.

use std::net::IpAddr;

use clap::Args;
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::{exit, output};
use model::acl::{EVERYBODY, Host, Operation, Permission, Rule};
use serde_json::json;

use super::{Resources, check_operation, holding_for, operation, principal};
use crate::connect::ClusterArgs;

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Principal: a user name, or TYPE:NAME
    #[arg(value_parser = principal)]
    principal: String,
    /// Operation, such as read, write or describe-configs
    #[arg(long, value_parser = operation)]
    operation: Operation,
    #[command(flatten)]
    resources: Resources,
    /// Client IP address [default: an address that no ACL names]
    #[arg(long, value_name = "ADDRESS")]
    host: Option<IpAddr>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(super) async fn run(args: CheckArgs) -> anyhow::Result<()> {
    let named = args.resources.named();
    let &[resource] = named.as_slice() else {
        return Err(
            Usage("specify exactly one resource, such as --topic, --group or --cluster".to_owned()).into(),
        );
    };
    if args.operation == Operation::All {
        return Err(Usage("cannot check `all`; specify a single operation".to_owned()).into());
    }
    check_operation(resource.kind, args.operation)?;
    let client = args.cluster.connect.client().await?;
    let rules = client.describe_acls(&holding_for(resource)).await?;
    let rule = deciding(&rules, &args.principal, args.host, args.operation);
    let is_allowed = rule.is_some_and(|rule| rule.permission == Permission::Allow);
    let sentence = match rule {
        Some(rule) if is_allowed => format!("allowed by {rule}"),
        Some(rule) => format!("denied by {rule} (unless the principal is in super.users)"),
        None if rules.is_empty() => {
            "denied: the resource has no ACLs (unless the principal is in super.users or \
             allow.everyone.if.no.acl.found is true)"
                .to_owned()
        }
        None => "denied: no ACL allows the operation (unless the principal is in super.users)".to_owned(),
    };
    let json = json!({ "allowed": is_allowed, "rule": rule.map(views::Acl::from) });
    output::done(args.cluster.output, &output::harmless(&sentence), &json)?;
    anyhow::ensure!(is_allowed, Exit(exit::FAILED));
    Ok(())
}

/// Among the rules of a resource: one that denies, else one that allows.
fn deciding<'a>(
    rules: &'a [Rule],
    principal: &str,
    from: Option<IpAddr>,
    operation: Operation,
) -> Option<&'a Rule> {
    let counting = rules.iter().filter(|rule| {
        let host = Host::of(&rule.host);
        let is_of_operation = match rule.permission {
            Permission::Allow => rule.operation.implies(operation),
            Permission::Deny => [Operation::All, operation].contains(&rule.operation),
        };
        is_of_operation
            && [principal, EVERYBODY].contains(&&*rule.principal)
            && from.map_or(host == Host::Any, |address| host.contains(address))
    });
    counting.min_by_key(|rule| rule.permission != Permission::Deny)
}

#[cfg(test)]
mod tests {
    use super::super::tests::rules;
    use super::*;

    #[test]
    fn a_denial_wins_where_it_holds_and_implies_nothing() {
        let rules = [
            rules("* --operation read --topic t"),
            rules("a --deny --operation read --topic t --host 10.0.0.0/8"),
        ]
        .concat();
        let decided = |who: &str, from: &str, operation: Operation| {
            deciding(&rules, who, from.parse().ok(), operation).map(|rule| rule.permission)
        };
        assert_eq!(
            decided("User:a", "10.1.2.3", Operation::Read),
            Some(Permission::Deny)
        );
        assert_eq!(
            decided("User:a", "10.1.2.3", Operation::Describe),
            Some(Permission::Allow)
        );
        assert_eq!(decided("User:a", "", Operation::Read), Some(Permission::Allow));
        assert_eq!(decided("User:b", "10.1.2.3", Operation::Write), None);
    }
}
