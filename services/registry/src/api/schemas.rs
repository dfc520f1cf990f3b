//! `/schemas`: by id, by guid, and all of them.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::request::number;
use super::{Answer, Call};
use crate::fault::Fault;
use crate::rights::Asker;
use crate::state::Entry;
use crate::subject::{self, DEFAULT_CONTEXT};
use crate::{guid, shown};

/// How many schemas an answer has at most, and how much of their text.
const PAGE_MAX: usize = 1000;
const PAGE_BYTES_MAX: usize = 32 << 20;

impl Asker<'_> {
    /// A version that has an id. `hint` is the subject that the asker expects, or a context, or empty.
    ///
    /// Ids count within a context. One that names none is answered from the subject in any context, before the default one.
    pub(crate) async fn by_id(&self, id: i32, hint: &str) -> Result<&Arc<Entry>, Fault> {
        let (context, name) = subject::split(hint);
        let rank = |entry: &Entry| match (
            entry.context() == context,
            subject::split(&entry.subject).1 == name,
        ) {
            (true, true) => Some(0),
            (false, true) if context == DEFAULT_CONTEXT => Some(1),
            (true, false) => Some(2),
            (false, _) => None,
        };
        let mut entries: Vec<_> = self.state.with_id(id).filter(|it| rank(it).is_some()).collect();
        entries.sort_by_key(|it| (rank(it), it.deleted));
        let seen = self.reached(entries).await?;
        seen.first().copied().ok_or_else(|| Fault::no_id(id))
    }
}

impl Call<'_> {
    pub(super) async fn schemas(&self, path: &[&str]) -> Answer {
        let (state, request) = (&self.asker.state, self.request);
        let (id, rest) = match path {
            ["ids", id, rest @ ..] => (number(id)?, rest),
            ["guids", guid, rest @ ..] => return self.by_guid(guid, rest).await,
            _ => return self.list_schemas().await,
        };
        let hint = self.named(request.text("subject").unwrap_or_default()).await?;
        let entry = self.asker.by_id(id, &hint).await?;
        if let [] | ["schema"] = rest {
            let mut shown = self.formatted(entry, shown::by_id(entry)).await?;
            if request.flag("fetchMaxId") {
                shown["maxId"] = state.highest_id(entry.context()).into();
            }
            return Ok(if rest.is_empty() {
                shown
            } else {
                shown["schema"].take()
            });
        }
        let counts =
            |it: &&Arc<Entry>| it.context() == entry.context() && (!it.deleted || request.flag("deleted"));
        let entries = self
            .asker
            .listed(state.with_id(id).filter(counts).collect())
            .await?;
        let mut places: Vec<_> = match rest {
            ["subjects"] => entries.iter().map(|it| json!(it.subject)).collect(),
            _ => entries
                .iter()
                .map(|it| json!({"subject": it.subject, "version": it.version}))
                .collect(),
        };
        places.dedup();
        Ok(request.page(places, usize::MAX)?.into())
    }

    async fn by_guid(&self, text: &str, rest: &[&str]) -> Answer {
        let guid = guid::from_text(text).ok_or_else(|| Fault::no_id(text))?;
        let mut entries = self
            .asker
            .reached(self.asker.state.with_guid(guid).collect())
            .await?;
        // Anybody can make a second schema with the MD5 of a first.
        entries.sort_by_key(|it| it.offset);
        let entry = entries.first().ok_or_else(|| Fault::no_id(text))?;
        if rest.is_empty() {
            return self.formatted(entry, shown::schema(entry)).await;
        }
        let ids: BTreeSet<_> = entries.iter().map(|it| (it.context(), it.id)).collect();
        Ok(ids
            .iter()
            .map(|(context, id)| json!({"context": context, "id": id}))
            .collect())
    }

    async fn list_schemas(&self) -> Answer {
        let (state, request, prefix) = (&self.asker.state, self.request, self.request.prefix());
        let counts = |it: &&Arc<Entry>| {
            (!it.deleted || request.flag("deleted")) && subject::has_prefix(&it.subject, &prefix)
        };
        let mut entries: Vec<_> = state.all().filter(counts).collect();
        if request.flag("latestOnly") {
            entries.reverse();
            entries.dedup_by(|a, b| a.subject == b.subject);
            entries.reverse();
        }
        if let Some(wanted) = request.text("ruleType") {
            entries.retain(|entry| {
                let lists = entry
                    .content
                    .rule_set
                    .iter()
                    .filter_map(Value::as_object)
                    .flat_map(|it| it.values());
                lists
                    .filter_map(Value::as_array)
                    .flatten()
                    .any(|rule| rule["type"] == wanted)
            });
        }
        let page = request.page(self.asker.listed(entries).await?, PAGE_MAX)?;
        // Before the work, which would be in vain without room for the answer.
        let texts: usize = page.iter().map(|it| it.content.schema.len()).sum();
        let _room = self.asker.user.hold(texts.min(PAGE_BYTES_MAX))?;
        let (mut bytes, mut all) = (0, Vec::new());
        for entry in page {
            let shown = shown::version(entry);
            bytes += shown.to_string().len();
            if bytes > PAGE_BYTES_MAX {
                return Err(Fault::not_permitted("the response is too large; lower `limit`"));
            }
            all.push(shown);
        }
        Ok(all.into())
    }
}
