//! Confluent's REST API: which path is what. One table serves HTTP and those who ask in process.

mod http;
mod request;
mod schemas;
mod settings;
mod subjects;

use std::sync::Arc;

use serde_json::{Value, json};
use web::{Refusal, User};

pub use http::router;
pub(crate) use request::Request;

use crate::Registry;
use crate::decide::Command;
use crate::fault::Fault;
use crate::formats::Parsed;
use crate::rights::Asker;
use crate::state::Entry;
use crate::subject;

/// A string is the text of a schema, and is sent as it is.
type Answer = Result<Value, Fault>;

/// A request that is being answered.
struct Call<'a> {
    registry: &'a Registry,
    request: &'a Request,
    asker: Asker<'a>,
}

pub(crate) async fn answer(registry: &Registry, user: &User, request: &Request) -> Answer {
    let path: Vec<&str> = request.path.iter().map(|it| &**it).collect();
    let method = if request.method == "HEAD" {
        "GET"
    } else {
        &request.method
    };
    if !methods(&path).ok_or_else(Fault::no_path)?.contains(&method) {
        return Err(Fault::new(405, "HTTP 405 Method Not Allowed"));
    }
    match path[..] {
        ["schemas", "types"] => return Ok(json!(["JSON", "PROTOBUF", "AVRO"])),
        ["v1", "metadata", "version"] => {
            return Ok(json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}));
        }
        ["v1", "metadata", "id"] => {
            let id = user.client().describe_cluster().await.map_err(Refusal::from)?.id;
            let clusters = json!({"kafka-cluster": id, "schema-registry-cluster": "schema-registry"});
            return Ok(json!({"scope": {"path": [], "clusters": clusters}}));
        }
        ["schemas", "ids", _] | ["schemas", "ids", _, "schema"] if !request.flag("fetchMaxId") => {
            let call = Call {
                registry,
                request,
                asker: registry.asker(user, registry.recent().await),
            };
            if let Ok(found) = call.schemas(&path[1..]).await {
                return Ok(found);
            }
        }
        _ => {}
    }
    let call = Call {
        registry,
        request,
        asker: registry.asker(user, registry.topic.current().await?),
    };
    match path[..] {
        ["schemas", ref rest @ ..] => call.schemas(rest).await,
        ["subjects"] => call.list_subjects().await,
        ["subjects", subject, ref rest @ ..] => call.subject(method, &call.named(subject).await?, rest).await,
        ["compatibility", _, subject, _, ref version @ ..] => {
            call.compatibility(&call.named(subject).await?, version.first().copied())
                .await
        }
        ["config", ref scope @ ..] => call.config(method, request.subject(&scope.concat())).await,
        ["mode", ref scope @ ..] => call.mode(method, request.subject(&scope.concat())).await,
        ["contexts", context] => call.delete_context(context).await,
        _ => call.list_contexts().await,
    }
}

/// All paths, and what each takes.
fn methods(path: &[&str]) -> Option<&'static [&'static str]> {
    Some(match path {
        ["schemas" | "subjects" | "contexts"]
        | ["schemas", "types"]
        | ["schemas", "ids" | "guids", _]
        | ["schemas", "ids", _, "schema" | "subjects" | "versions"]
        | ["schemas", "guids", _, "ids"]
        | ["subjects", _, "metadata"]
        | ["subjects", _, "versions", _, "schema" | "referencedby"]
        | ["v1", "metadata", "id" | "version"] => &["GET"],
        ["subjects", _] => &["POST", "DELETE"],
        ["subjects", _, "versions"] => &["GET", "POST"],
        ["subjects", _, "versions", _] => &["GET", "DELETE"],
        ["compatibility", "subjects", _, "versions"] | ["compatibility", "subjects", _, "versions", _] => {
            &["POST"]
        }
        ["config" | "mode"] | ["config" | "mode", _] => &["GET", "PUT", "DELETE"],
        ["contexts", _] => &["DELETE"],
        _ => return None,
    })
}

impl Call<'_> {
    /// The subject that a name means: itself, or that for which it is an alias.
    async fn named(&self, given: &str) -> Result<String, Fault> {
        let name = self.request.subject(given);
        let config = self.asker.state.configs.get(&name);
        match config
            .and_then(|it| it.get("alias")?.as_str())
            .filter(|it| !it.is_empty())
        {
            Some(other) if self.asker.sees(&name).await? => {
                Ok(subject::within(subject::context(&name), other))
            }
            _ => Ok(name),
        }
    }

    /// Has a change made; the right to it has been checked. The broker's audit log would name the service alone.
    async fn run(&self, command: Command) -> Answer {
        let done = self
            .registry
            .leader
            .run(self.asker.state.clone(), command)
            .await?;
        if done.has_written {
            let (user, method, path) = (
                self.asker.user.name(),
                &self.request.method,
                self.request.path.join("/"),
            );
            tracing::info!(
                user,
                method,
                path,
                context = self.request.context,
                "schema registry modified"
            );
        }
        Ok(done.reply)
    }

    /// An answer about a version, with its text in the `format` that is asked for.
    async fn formatted(&self, entry: &Arc<Entry>, mut shown: Value) -> Answer {
        if let Some(format) = self.request.text("format").map(str::to_owned) {
            // Who waits for a thread holds no text.
            shown["schema"] = Value::Null;
            let (state, entry) = (self.asker.state.clone(), entry.clone());
            let text = web::aside(move || {
                let parsed = Parsed::stored(&state.resolve(entry.context(), &entry.content)?);
                parsed
                    .map(|it| it.formatted(&format))
                    .map_err(Fault::invalid_schema)
            });
            shown["schema"] = text.await??.into();
        }
        Ok(shown)
    }
}
