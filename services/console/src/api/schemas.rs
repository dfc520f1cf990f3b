//! The schema registry for the pages: looking is passed on as it is, and changes are planned like all others.

use axum::Json;
use axum::extract::{FromRequest as _, Request, State};
use axum::http::{Method, StatusCode, Uri};
use axum::response::IntoResponse;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use views::{Applied, Change, Plan, quoted};
use web::{Refusal, User};

use super::{Answer, Api, Sent, Shared};
use crate::messages::curl_login;

const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];

pub(super) async fn look(
    State(api): Shared,
    user: User,
    method: Method,
    uri: Uri,
    request: Request,
) -> Answer {
    let own = |text: &str| text.strip_prefix("/api/registry").unwrap_or_default().to_owned();
    let path = own(uri.path());
    let (body, _held) = match (method == Method::POST, &Vec::from_iter(path.split('/'))[..]) {
        (false, _) => (None, None),
        (true, ["", "subjects", _] | ["", "compatibility", ..]) => {
            let Sent(body, held) = Sent::from_request(request, &()).await?;
            (Some(body), Some(held))
        }
        (true, _) => {
            return Err(Refusal::new(
                StatusCode::METHOD_NOT_ALLOWED,
                "use /api/plan and /api/apply to change schemas",
            ));
        }
    };
    let whole = own(uri.path_and_query().map_or("", |it| it.as_str()));
    let (status, answer) = api.registry.ask(&user, &method, &whole, body).await;
    Ok((status, Json(answer)).into_response())
}

/// A name as a part of a path.
fn escaped(name: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    // curl would resolve these as steps of the path.
    let reserved = if matches!(name, "." | "..") {
        NON_ALPHANUMERIC
    } else {
        RESERVED
    };
    utf8_percent_encode(name, reserved).to_string()
}

async fn ask(
    api: &Api,
    user: &User,
    method: &str,
    path: &str,
    body: Option<Value>,
) -> Result<Value, Refusal> {
    match api.registry.ask(user, method, path, body).await {
        (status, answer) if status.is_success() => Ok(answer),
        (status, answer) => Err(Refusal::new(
            status,
            answer["message"]
                .as_str()
                .unwrap_or("schema registry request failed"),
        )),
    }
}

/// Null for what is not there.
fn if_there(answer: Result<Value, Refusal>) -> Result<Value, Refusal> {
    answer.or_else(|refusal| {
        if refusal.status == StatusCode::NOT_FOUND {
            Ok(Value::Null)
        } else {
            Err(refusal)
        }
    })
}

/// The request that makes a change.
pub(super) struct Call {
    method: &'static str,
    path: String,
    body: Option<Value>,
}

impl Call {
    /// `None` where the change is not one of schemas.
    pub(super) fn of(change: &Change) -> Option<Call> {
        let (method, path, body) = match change {
            Change::RegisterSchema {
                subject,
                schema_type,
                schema,
                references,
            } => {
                let body = json!({ "schemaType": schema_type, "schema": schema, "references": references });
                (
                    "POST",
                    format!("/subjects/{}/versions", escaped(subject)),
                    Some(body),
                )
            }
            Change::SetCompatibility { subject, level } => {
                let scope = subject
                    .as_ref()
                    .map(|it| format!("/{}", escaped(it)))
                    .unwrap_or_default();
                (
                    "PUT",
                    format!("/config{scope}"),
                    Some(json!({ "compatibility": level })),
                )
            }
            Change::DeleteSubject { subject, version, .. } => {
                let version = version.map(|it| format!("/versions/{it}")).unwrap_or_default();
                ("DELETE", format!("/subjects/{}{version}", escaped(subject)), None)
            }
            _ => return None,
        };
        Some(Call { method, path, body })
    }

    fn curl(&self, api: &Api, user: &User, query: &str) -> String {
        let address = match &api.settings.registry_url {
            Some(url) => quoted(&format!("{}{}{query}", url.trim_end_matches('/'), self.path)),
            None => format!(
                "\"${{SCHEMA_REGISTRY_URL:?}}\"{}",
                quoted(&format!("{}{query}", self.path))
            ),
        };
        let body = self.body.as_ref().map(|it| {
            format!(
                " -H 'Content-Type: application/json' -d {}",
                quoted(&it.to_string())
            )
        });
        format!(
            "curl -X {} {address}{}{}",
            self.method,
            curl_login(user),
            body.unwrap_or_default()
        )
    }

    pub(super) async fn plan(&self, api: &Api, user: &User, change: Change) -> Result<Plan, Refusal> {
        let mut plan = Plan::new(String::new(), self.curl(api, user, ""), change.clone());
        match &change {
            Change::RegisterSchema { subject, .. } => {
                self.plan_register(api, user, subject, &mut plan).await?
            }
            Change::SetCompatibility { subject, level } => {
                if !LEVELS.contains(&level.as_str()) {
                    return Err(Refusal::bad_request(format!(
                        "invalid compatibility level; expected one of {}",
                        LEVELS.join(", ")
                    )));
                }
                let now = if_there(
                    ask(
                        api,
                        user,
                        "GET",
                        &format!("{}?defaultToGlobal=true", self.path),
                        None,
                    )
                    .await,
                )?;
                plan.title = format!(
                    "Set the compatibility level of {}",
                    subject.as_deref().unwrap_or("all subjects without an override")
                );
                plan.step(
                    "compatibility".to_owned(),
                    now["compatibilityLevel"].as_str().map(str::to_owned),
                    Some(level.clone()),
                );
                plan.warnings.extend(
                    (level == "NONE")
                        .then(|| "NONE accepts any schema, even one that breaks consumers".to_owned()),
                );
            }
            _ => self.plan_delete(api, user, &change, &mut plan).await?,
        }
        Ok(plan)
    }

    async fn plan_register(
        &self,
        api: &Api,
        user: &User,
        subject: &str,
        plan: &mut Plan,
    ) -> Result<(), Refusal> {
        plan.title = format!("Register a schema under {subject}");
        let same = if_there(
            ask(
                api,
                user,
                "POST",
                &format!("/subjects/{}", escaped(subject)),
                self.body.clone(),
            )
            .await,
        )?;
        if !same.is_null() {
            plan.warnings.push(format!(
                "this schema is already registered as version {}; nothing will change",
                same["version"]
            ));
            return Ok(());
        }
        let judged = if_there(
            ask(
                api,
                user,
                "POST",
                &format!("/compatibility{}?verbose=true", self.path),
                self.body.clone(),
            )
            .await,
        )?;
        if judged["is_compatible"] == false {
            let reasons: Vec<&str> = judged["messages"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .collect();
            return Err(Refusal::new(
                StatusCode::CONFLICT,
                format!("incompatible with an earlier schema: {}", reasons.join("; ")),
            ));
        }
        let latest = if_there(ask(api, user, "GET", &format!("{}/latest", self.path), None).await)?;
        let before = latest["version"].as_i64().map(|it| format!("version {it}"));
        let after = if before.is_some() {
            "new version"
        } else {
            "first version"
        };
        plan.step(format!("subject {subject}"), before, Some(after.to_owned()));
        Ok(())
    }

    async fn plan_delete(
        &self,
        api: &Api,
        user: &User,
        change: &Change,
        plan: &mut Plan,
    ) -> Result<(), Refusal> {
        let Change::DeleteSubject {
            subject,
            version,
            permanent,
        } = change
        else {
            return Ok(());
        };
        let all = ask(
            api,
            user,
            "GET",
            &format!("/subjects/{}/versions?deleted={permanent}", escaped(subject)),
            None,
        )
        .await?;
        let all = all.as_array().into_iter().flatten().filter_map(Value::as_i64);
        for it in all.filter(|it| version.is_none_or(|version| i64::from(version) == *it)) {
            let after = (!permanent).then(|| "soft-deleted; still available by id".to_owned());
            plan.step(format!("version {it}"), Some("registered".to_owned()), after);
        }
        if plan.steps.is_empty() {
            return Err(Refusal::not_found(format!(
                "version not found in subject {subject}"
            )));
        }
        plan.title = match version {
            Some(version) => format!("Delete version {version} of subject {subject}"),
            None => format!("Delete subject {subject}"),
        };
        plan.is_destructive = true;
        if *permanent {
            plan.command = format!("{}\n{}", plan.command, self.curl(api, user, "?permanent=true"));
            plan.warnings
                .push("records written with these schemas may become undecodable".to_owned());
        }
        Ok(())
    }

    pub(super) async fn apply(&self, api: &Api, user: &User, change: &Change) -> Result<Applied, Refusal> {
        let answer = ask(api, user, self.method, &self.path, self.body.clone()).await;
        Ok(Applied::whole(match change {
            Change::RegisterSchema { subject, .. } => {
                format!("registered schema id {} under subject {subject}", answer?["id"])
            }
            Change::SetCompatibility { level, .. } => {
                answer.map(|_| format!("compatibility level set to {level}"))?
            }
            // The registry deletes for good only what is hidden, which it may have been before.
            Change::DeleteSubject { permanent: true, .. } => {
                if_there(answer)?;
                ask(
                    api,
                    user,
                    self.method,
                    &format!("{}?permanent=true", self.path),
                    None,
                )
                .await?;
                "permanently deleted".to_owned()
            }
            _ => answer.map(|_| "soft-deleted; still available by id".to_owned())?,
        }))
    }
}
