//! `/subjects` and `/compatibility`. A subject that is not seen is treated as one without versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::acl::Operation;
use serde_json::json;

use super::request::version;
use super::{Answer, Call};
use crate::compare::{self, Offer};
use crate::decide::{Command, Deletion};
use crate::fault::Fault;
use crate::state::{Entry, LATEST};
use crate::subject::{self, DEFAULT_CONTEXT};
use crate::{metadata, shown};

impl Call<'_> {
    pub(super) async fn list_subjects(&self) -> Answer {
        let (state, request, prefix) = (&self.asker.state, self.request, self.request.prefix());
        let names = |wanted: fn(&Entry) -> bool| -> BTreeSet<&str> {
            let entries = state
                .all()
                .filter(|it| wanted(it) && subject::has_prefix(&it.subject, &prefix));
            entries.map(|it| &*it.subject).collect()
        };
        let subjects = match (request.flag("deletedOnly"), request.flag("deleted")) {
            (true, _) => &names(|_| true) - &names(|it| !it.deleted),
            (false, true) => names(|_| true),
            (false, false) => names(|it| !it.deleted),
        };
        Ok(json!(request.page(self.asker.seen(subjects).await?, usize::MAX)?))
    }

    pub(super) async fn subject(&self, method: &str, subject: &str, rest: &[&str]) -> Answer {
        match (method, rest) {
            ("POST", []) => self.look_up(subject).await,
            ("POST", _) => self.register(subject).await,
            ("DELETE", _) => {
                let how = if self.request.flag("permanent") {
                    Deletion::Permanent
                } else {
                    Deletion::Soft
                };
                let command = match rest.get(1) {
                    Some(text) => Command::DeleteVersion(subject.to_owned(), version(text)?, how),
                    None => Command::DeleteSubject(subject.to_owned(), how),
                };
                self.asker.require(Operation::Delete, subject).await?;
                self.run(command).await
            }
            (_, ["metadata"]) => self.by_metadata(subject).await,
            (_, [_, text, part @ ..]) => {
                let entry = self.version(subject, version(text)?).await?;
                match part {
                    ["referencedby"] => self.referrers(entry).await,
                    [] => self.formatted(entry, shown::version(entry)).await,
                    _ => Ok(self.formatted(entry, shown::schema(entry)).await?["schema"].take()),
                }
            }
            _ => self.list_versions(subject).await,
        }
    }

    /// `referencedby` always finds a soft-deleted version; its `deleted` is about the referrers.
    fn includes_deleted(&self) -> bool {
        self.request.flag("deleted") || self.request.path.get(4).is_some_and(|it| it == "referencedby")
    }

    /// The versions of a subject that the request means, the newest first.
    fn meant(&self, subject: &str) -> Vec<&Arc<Entry>> {
        let deleted = self.includes_deleted();
        self.asker
            .state
            .versions(subject)
            .rev()
            .filter(|it| deleted || !it.deleted)
            .collect()
    }

    /// A subject and, if it names no context, those of its name in other contexts.
    fn namesakes(&self, subject: &str) -> Vec<String> {
        let state = &self.asker.state;
        let others = state
            .contexts
            .iter()
            .filter(|_| subject::context(subject) == DEFAULT_CONTEXT);
        let others = others.map(|context| subject::join(context, subject));
        let others = others.filter(|it| state.versions(it).next().is_some());
        [subject.to_owned()].into_iter().chain(others.take(100)).collect()
    }

    async fn list_versions(&self, subject: &str) -> Answer {
        let request = self.request;
        let (only, negative) = (request.flag("deletedOnly"), request.flag("deletedAsNegative"));
        let deleted = only || negative || request.flag("deleted");
        let entries = self
            .asker
            .state
            .versions(subject)
            .filter(|it| deleted || !it.deleted);
        let entries = self.asker.listed(entries.collect()).await?;
        if entries.is_empty() {
            return Err(Fault::no_subject(subject));
        }
        let entries = entries.iter().filter(|it| it.deleted || !only);
        let versions = entries.map(|it| {
            if negative && it.deleted {
                -it.version
            } else {
                it.version
            }
        });
        Ok(request.page(versions, usize::MAX)?.into())
    }

    async fn version(&self, subject: &str, version: i32) -> Result<&Arc<Entry>, Fault> {
        for name in self.namesakes(subject) {
            let entry = self.asker.state.version(&name, version);
            let entries = entry
                .into_iter()
                .filter(|it| !it.deleted || self.includes_deleted())
                .collect();
            let seen = match version {
                LATEST => self.asker.listed(entries).await?,
                _ => self.asker.reached(entries).await?,
            };
            if let Some(entry) = seen.first() {
                return Ok(entry);
            }
        }
        match self.asker.listed(self.meant(subject)).await?.is_empty() {
            true => Err(Fault::no_subject(subject)),
            false => Err(Fault::no_version(version)),
        }
    }

    async fn referrers(&self, entry: &Entry) -> Answer {
        let referrers = self
            .asker
            .state
            .referrers(entry)
            .filter(|it| !it.deleted || self.request.flag("deleted"));
        let referrers = self.asker.reached(referrers.collect()).await?;
        let ids: BTreeSet<_> = referrers.iter().map(|it| it.id).collect();
        Ok(self.request.page(ids, usize::MAX)?.into())
    }

    async fn by_metadata(&self, subject: &str) -> Answer {
        let entries = self.asker.listed(self.meant(subject)).await?;
        let wanted: Vec<_> = self
            .request
            .texts("key")
            .zip(self.request.texts("value"))
            .collect();
        let fits = |entry: &Entry| {
            let has = |(key, value): &(&str, &str)| metadata::property(&entry.content, key) == Some(*value);
            entry.content.metadata.is_some() && wanted.iter().all(has)
        };
        match entries.iter().find(|it| fits(it)) {
            Some(entry) => self.formatted(entry, shown::version(entry)).await,
            None if entries.is_empty() => Err(Fault::no_subject(subject)),
            None => Err(Fault::no_schema()),
        }
    }

    /// The schema of the body. What it refers to must be seen, and is missing otherwise.
    async fn offer(&self, subject: &str) -> Result<Offer, Fault> {
        let offer = self.request.offer(subject)?;
        for reference in &offer.content.references {
            let name = subject::within(subject::context(subject), &reference.subject);
            let entries = self
                .asker
                .state
                .version(&name, reference.version)
                .into_iter()
                .collect();
            let seen = match reference.version {
                LATEST => self.asker.listed(entries).await?,
                _ => self.asker.reached(entries).await?,
            };
            if seen.is_empty() {
                return Err(Fault::no_reference(&name, reference.version));
            }
        }
        Ok(offer)
    }

    async fn look_up(&self, subject: &str) -> Answer {
        self.request.body()?;
        let mut fault = Fault::no_subject(subject);
        for name in self.namesakes(subject) {
            let among: Vec<_> = self
                .asker
                .reached(self.meant(&name))
                .await?
                .into_iter()
                .cloned()
                .collect();
            if among.is_empty() {
                continue;
            }
            let state = self.asker.state.clone();
            let found = match self.offer(&name).await {
                Ok(offer) if offer.content.schema.trim().is_empty() => Ok(None),
                Ok(offer) => web::aside(move || compare::look_up(&state, &offer, &among)).await?,
                Err(fault) => Err(fault),
            };
            match found {
                Ok(Some(entry)) => return self.formatted(&entry, shown::version(&entry)).await,
                other if name == subject => fault = other.err().unwrap_or_else(Fault::no_schema),
                _ => {}
            }
        }
        Err(fault)
    }

    async fn register(&self, subject: &str) -> Answer {
        subject::check(subject)?;
        self.asker.require(Operation::Write, subject).await?;
        let offer = self.offer(subject).await?;
        if offer.id.is_some() {
            // Ids are everybody's: the highest one would leave none for the others.
            self.asker.require(Operation::Write, "").await?;
        }
        let registered = self.run(Command::Register(offer)).await?;
        let version = registered["version"]
            .as_i64()
            .and_then(|it| i32::try_from(it).ok());
        let (state, _) = self.registry.topic.remembered();
        let entry = version
            .and_then(|it| state.version(subject, it))
            .filter(|it| registered["id"] == it.id);
        match entry {
            Some(entry) => self.formatted(entry, registered).await,
            None => Ok(registered),
        }
    }

    pub(super) async fn compatibility(&self, subject: &str, against: Option<&str>) -> Answer {
        let (state, against) = (&self.asker.state, against.map(version).transpose()?);
        let earlier = match against {
            Some(version) => state
                .version(subject, version)
                .into_iter()
                .filter(|it| !it.deleted)
                .collect(),
            None => state.live(subject).rev().collect(),
        };
        let earlier: Vec<_> = self.asker.listed(earlier).await?.into_iter().cloned().collect();
        if let Some(version @ 1..) = against.filter(|_| earlier.is_empty()) {
            return Err(Fault::no_version(version));
        }
        let state = state.clone();
        let tested = match self.offer(subject).await {
            Ok(offer) => web::aside(move || compare::test(&state, &offer, &earlier)).await?,
            Err(fault) => Err(fault),
        };
        match (tested, self.request.flag("verbose")) {
            (Ok(messages), true) => Ok(json!({"is_compatible": messages.is_empty(), "messages": messages})),
            (Ok(messages), false) => Ok(json!({"is_compatible": messages.is_empty()})),
            (Err(fault), true) if fault.code == 42201 => {
                Ok(json!({"is_compatible": false, "messages": [fault.message]}))
            }
            (Err(fault), _) => Err(fault),
        }
    }
}
