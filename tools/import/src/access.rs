//! Credentials and rules of access on the target. Neither is ever replaced or taken away.

use std::collections::BTreeSet;
use std::time::Duration;

use client::{ClientError, CredentialDescription};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::ErrorCode;
use model::acl::{EVERYBODY, Filter, Operation, PatternType, Permission, ResourceType, Rule, WILDCARD};
use tokio::time::{Instant, sleep};

use crate::making::{AT_ONCE, Done, Import, Kind, Outcome};
use crate::report::User;

/// How many rules go in one request.
const RULES_AT_ONCE: usize = 500;
/// The topic of the rule by which the import finds out whether rules hold for it. There is no such topic.
const TRIAL: &str = "gracchus-import.trial";
/// How often brokers are asked after the trial's rule is there: each learns of it in its own time.
const TRIAL_LOOKS: usize = 10;
const PAUSE: Duration = Duration::from_millis(50);
const MIGHT_LOCK_OUT: &str = "ACLs on the cluster resource could lock out the importing user, so no ACL was added: import as a \
     member of super.users, which must also list the nodes";

/// How whoever imports stands to the rules that are to come.
pub(crate) enum Standing {
    /// A super user: no rule holds for it.
    Above,
    /// They hold, but leave it the right to change them.
    Below,
    /// They cannot be added, and why.
    Barred(String),
}

/// The rules of the report that have no outcome yet.
pub(crate) struct Rules {
    pub(crate) standing: Standing,
    there: Vec<Rule>,
    missing: Vec<Rule>,
}

impl Rules {
    /// Why some of them will not be there, if that is known beforehand.
    pub(crate) fn obstacle(&self) -> Option<&str> {
        match &self.standing {
            Standing::Barred(why) if !self.missing.is_empty() => Some(why),
            _ => None,
        }
    }
}

impl Import<'_> {
    pub(crate) async fn make_users(&self) -> Result<Vec<Done>, ClientError> {
        let users = stream::iter(self.report.users.iter().filter(|it| it.verdict.taken));
        let made = users.map(|user| async move {
            let name = format!("{} ({})", user.name, user.mechanism.name());
            Ok(Kind::User.done(name, self.make_user(user).await?))
        });
        made.buffer_unordered(AT_ONCE).try_collect().await
    }

    /// No cluster shows keys: a credential with as many iterations is taken for the same.
    async fn make_user(&self, user: &User) -> Result<Outcome, ClientError> {
        match self.credential_of(user).await? {
            Some(it) if u32::try_from(it.iterations) == Ok(user.iterations) => return Ok(Outcome::There),
            Some(_) => {
                return Ok(Outcome::Conflict(
                    "the target has a different credential".to_owned(),
                ));
            }
            None => {}
        }
        let imported = self
            .target
            .import_credential(&user.name, user.mechanism, &user.credential);
        let outcome = Outcome::of(imported.await)?;
        let deadline = self.deadline();
        while outcome == Outcome::Made && self.credential_of(user).await?.is_none() {
            if Instant::now() > deadline {
                return Ok(Outcome::Refused(
                    "the target accepted the credential but does not list it".to_owned(),
                ));
            }
            sleep(PAUSE).await;
        }
        Ok(outcome)
    }

    async fn credential_of(&self, user: &User) -> Result<Option<CredentialDescription>, ClientError> {
        let described = self
            .target
            .describe_credentials(std::slice::from_ref(&user.name))
            .await?;
        let mut credentials = described
            .into_iter()
            .flat_map(|(_, found)| found.unwrap_or_default());
        Ok(credentials.find(|it| it.mechanism == user.mechanism))
    }

    pub(crate) fn deadline(&self) -> Instant {
        Instant::now()
            + self
                .target
                .config()
                .default_api_timeout
                .min(Duration::from_secs(3600))
    }

    /// Which rules the target lacks, and when they may be added.
    pub(crate) async fn rules(&self) -> Result<Rules, ClientError> {
        let wanted = self.report.acls.iter().map(|acl| acl.0.clone());
        let had: BTreeSet<Rule> = match self.target.describe_acls(&Filter::default()).await {
            Ok(had) => had.into_iter().collect(),
            Err(error) => {
                return Ok(Rules {
                    standing: barred(error)?,
                    there: Vec::new(),
                    missing: wanted.collect(),
                });
            }
        };
        let (there, missing): (Vec<Rule>, Vec<Rule>) = wanted.partition(|rule| had.contains(rule));
        let is_above = match missing.is_empty() && !had.contains(&trial()) {
            true => Ok(true),
            false => self.is_above_rules().await,
        };
        let standing = match is_above {
            Ok(true) => Standing::Above,
            Ok(false) if might_lock_out(&had, &missing) => Standing::Barred(MIGHT_LOCK_OUT.to_owned()),
            Ok(false) => Standing::Below,
            Err(error) => barred(error)?,
        };
        Ok(Rules {
            standing,
            there,
            missing,
        })
    }

    /// No cluster tells who its super users are. But they alone get past a denial for everybody.
    async fn is_above_rules(&self) -> Result<bool, ClientError> {
        let filter = Filter {
            resource_type: Some(ResourceType::Topic),
            resource_name: Some(TRIAL.into()),
            ..Filter::default()
        };
        self.target.create_acls(&[trial()]).await?;
        let (mut looks, deadline) = (0, self.deadline());
        while looks < TRIAL_LOOKS && Instant::now() < deadline {
            let is_there = !self.target.describe_acls(&filter).await?.is_empty();
            let answers = self.target.topic_operations(&[TRIAL.to_owned()]).await?;
            if answers
                .iter()
                .any(|(_, it)| it.as_ref().is_err_and(|it| it.is_denial()))
            {
                break;
            }
            looks += usize::from(is_there);
            sleep(PAUSE).await;
        }
        self.target.delete_acls(&[filter]).await?;
        Ok(looks == TRIAL_LOOKS)
    }

    /// Denials first, and nothing after one that is refused: at no time may somebody do more than on the old cluster.
    pub(crate) async fn make_rules(&self, rules: &mut Rules) -> Result<Vec<Done>, ClientError> {
        let done = |rule: &Rule, outcome: &Outcome| Kind::Acl.done(rule.to_string(), outcome.clone());
        let mut all: Vec<Done> = rules
            .there
            .drain(..)
            .map(|it| done(&it, &Outcome::There))
            .collect();
        let (denials, grants): (Vec<Rule>, Vec<Rule>) = rules
            .missing
            .drain(..)
            .partition(|it| it.permission == Permission::Deny);
        let mut barred = match &rules.standing {
            Standing::Barred(why) => Some(Outcome::Refused(why.clone())),
            Standing::Above | Standing::Below => None,
        };
        for some in [denials, grants] {
            let mut has_refusal = false;
            for chunk in some.chunks(RULES_AT_ONCE) {
                let together = match &barred {
                    Some(outcome) => outcome.clone(),
                    None => Outcome::of(self.target.create_acls(chunk).await)?,
                };
                for rule in chunk {
                    // Which of them it was.
                    let outcome = match together == Outcome::Made || barred.is_some() {
                        true => together.clone(),
                        false => Outcome::of(self.target.create_acls(std::slice::from_ref(rule)).await)?,
                    };
                    has_refusal |= outcome != Outcome::Made;
                    all.push(done(rule, &outcome));
                }
            }
            if has_refusal && barred.is_none() {
                barred = Some(Outcome::Refused(
                    "skipped because a Deny ACL that could restrict this one was rejected".to_owned(),
                ));
            }
        }
        Ok(all)
    }
}

fn barred(error: ClientError) -> Result<Standing, ClientError> {
    match error.code() {
        Some(ErrorCode::SecurityDisabled) => Ok(Standing::Barred(
            "the target has no authorizer: set authorizer.class.name on its nodes and import again"
                .to_owned(),
        )),
        Some(_) => Ok(Standing::Barred(error.to_string())),
        None => Err(error),
    }
}

fn trial() -> Rule {
    Rule {
        resource_type: ResourceType::Topic,
        resource_name: TRIAL.into(),
        pattern_type: PatternType::Literal,
        principal: EVERYBODY.into(),
        host: WILDCARD.into(),
        operation: Operation::All,
        permission: Permission::Deny,
    }
}

/// Who is no super user has its rights on the cluster from rules, and a denial may end them; or from there being no rule,
/// and the first ends them.
fn might_lock_out(had: &BTreeSet<Rule>, missing: &[Rule]) -> bool {
    let is_on_cluster = |rule: &&Rule| rule.resource_type == ResourceType::Cluster;
    let is_open = !had.iter().any(|rule| is_on_cluster(&rule));
    let mut coming = missing.iter().filter(is_on_cluster);
    coming.any(|rule| is_open || rule.permission == Permission::Deny)
}
