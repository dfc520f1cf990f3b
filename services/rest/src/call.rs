//! A request as every resource takes it. All have this one shape, so that axum's machinery is compiled once.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequestParts, Query, RawPathParams, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use axum::{Json, Router};
use client::{Bytes, Client};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use web::User;

use crate::Service;
use crate::failure::{BAD_REQUEST, Failure, NOT_FOUND, TOO_LARGE, WRONG_MEDIA_TYPE};

/// The most that is read as one piece of JSON.
pub(crate) const JSON_BYTES_MAX: usize = 8 << 20;
const HOST_BYTES_MAX: usize = 260;
const V2: &str = "application/vnd.kafka.v2+json";

pub(crate) type Answer = Result<Response, Failure>;
pub(crate) type Resource = for<'a> fn(&'a Call) -> BoxFuture<'a, Answer>;
pub(crate) type Routes = &'static [(MethodFilter, &'static str, Resource)];

/// A table of `METHOD "path" function`.
macro_rules! routes {
    ($($method:ident $path:literal $resource:path;)*) => {
        &[$((axum::routing::MethodFilter::$method, $path, |call| Box::pin($resource(call)))),*]
    };
}
pub(crate) use routes;

/// Adds the routes of a table, under `prefix`.
pub(crate) fn mount(mut router: Router, service: &Arc<Service>, prefix: &str, routes: Routes) -> Router {
    for &(method, path, resource) in routes {
        let service = service.clone();
        let handler = move |request: Request| async move {
            let served = serve(service, resource, request).await;
            served.unwrap_or_else(|refusal| refusal)
        };
        router = router.route(&format!("{prefix}{path}"), on(method, handler));
    }
    router
}

async fn serve(service: Arc<Service>, resource: Resource, request: Request) -> Result<Response, Response> {
    let (mut head, body) = request.into_parts();
    let user = User::from_request_parts(&mut head, &()).await;
    let user = user.map_err(IntoResponse::into_response)?;
    let malformed = |why: String| Failure::new(BAD_REQUEST, why).into_response();
    let path = RawPathParams::from_request_parts(&mut head, &()).await;
    let path = path.map_err(|it| malformed(it.body_text()))?;
    let Query(query) = Query::try_from_uri(&head.uri).map_err(|it| malformed(it.body_text()))?;
    let call = Call {
        service,
        user,
        path: path.iter().map(|(name, it)| (name.into(), it.into())).collect(),
        query,
        head,
        body: Mutex::new(body),
    };
    Ok(match call.head.uri.path().starts_with("/v3/") {
        true => crate::v3::serve(&call, resource)
            .await
            .map_err(Failure::in_v3)
            .into_response(),
        false => call.labelled(resource(&call).await.into_response()),
    })
}

/// A request of somebody who is signed in.
pub(crate) struct Call {
    pub(crate) service: Arc<Service>,
    pub(crate) user: User,
    path: BTreeMap<String, String>,
    pub(crate) query: BTreeMap<String, String>,
    head: Parts,
    body: Mutex<Body>,
}

impl Call {
    pub(crate) fn client(&self) -> &Client {
        self.user.client()
    }

    /// What stands for `{name}` in the path, if the route has that.
    pub(crate) fn given(&self, name: &str) -> Option<&str> {
        self.path.get(name).map(String::as_str)
    }

    /// The same where it has.
    pub(crate) fn named(&self, name: &str) -> &str {
        self.given(name).unwrap_or_default()
    }

    /// The number that stands for `{name}`, if the route has that.
    pub(crate) fn number(&self, name: &str) -> Result<Option<i32>, Failure> {
        let wrong = |_| Failure::new(NOT_FOUND, format!("the {name} id must be a number"));
        self.given(name).map(str::parse).transpose().map_err(wrong)
    }

    /// A parameter of the query; an empty one is none.
    pub(crate) fn option<T: FromStr>(&self, name: &str, expected: &str) -> Result<Option<T>, Failure> {
        let wrong = |_| Failure::new(BAD_REQUEST, format!("invalid `{name}`: expected {expected}"));
        let text = self.query.get(name).filter(|it| !it.is_empty());
        text.map(|it| it.parse()).transpose().map_err(wrong)
    }

    /// A header; empty where there is none.
    pub(crate) fn header(&self, name: &str) -> &str {
        let value = self.head.headers.get(name);
        value.and_then(|it| it.to_str().ok()).unwrap_or_default()
    }

    /// Scheme and host as the caller knows them.
    pub(crate) fn origin(&self) -> String {
        let is_secure = self.header("x-forwarded-proto") == "https" || web::has_tls(&self.head);
        let scheme = if is_secure { "https" } else { "http" };
        // It is repeated in every link.
        let host = Some(self.header("host")).filter(|it| (1..=HOST_BYTES_MAX).contains(&it.len()));
        format!("{scheme}://{}", host.unwrap_or("localhost"))
    }

    /// The address that was asked for.
    pub(crate) fn url(&self) -> String {
        let path = self.head.uri.path_and_query();
        self.origin() + path.map_or("", |it| it.as_str())
    }

    /// The type of the body, without its parameters.
    pub(crate) fn media_type(&self) -> String {
        let media_type = self.header("content-type").split(';').next();
        media_type.unwrap_or_default().trim().to_ascii_lowercase()
    }

    /// A form of another site can send JSON, but cannot call it so.
    pub(crate) fn expect_json(&self) -> Result<(), Failure> {
        let media_type = self.media_type();
        match media_type.strip_prefix("application/") {
            Some(rest) if rest == "json" || (rest.starts_with("vnd.kafka") && rest.ends_with("+json")) => {
                Ok(())
            }
            _ => Err(Failure::new(
                WRONG_MEDIA_TYPE,
                format!("send the header `Content-Type: application/json`, or `{V2}`"),
            )),
        }
    }

    pub(crate) fn take_body(&self) -> Body {
        std::mem::take(&mut self.body.lock())
    }

    async fn bytes(&self) -> Result<Vec<u8>, Failure> {
        let (mut chunks, mut bytes) = (self.take_body().into_data_stream(), Vec::new());
        while let Some(chunk) = chunks.next().await {
            let chunk: Bytes = chunk.map_err(|error| Failure::new(BAD_REQUEST, error))?;
            if bytes.len() + chunk.len() > JSON_BYTES_MAX {
                return Err(Failure::new(
                    TOO_LARGE,
                    "the request exceeds the limit of 8 MiB; split it",
                ));
            }
            bytes.extend_from_slice(&chunk);
        }
        if !bytes.is_empty() {
            self.expect_json()?;
        }
        Ok(bytes)
    }

    /// The body, unless it is empty or `null`.
    pub(crate) async fn optional_json<T: DeserializeOwned>(&self) -> Result<Option<T>, Failure> {
        let bytes = self.bytes().await?;
        let text = web::json::decode(&bytes)?;
        match text.trim_ascii() {
            "" | "null" => Ok(None),
            _ => Ok(Some(web::json::parse("the body", &text)?)),
        }
    }

    /// The body; none counts as `{}`.
    pub(crate) async fn json<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        match self.optional_json().await? {
            Some(body) => Ok(body),
            None => Ok(web::json::parse("the empty body", "{}")?),
        }
    }

    /// Calls plain JSON what v2 calls it, unless the caller asks for the plain name.
    fn labelled(&self, mut response: Response) -> Response {
        let accepted = self.header("accept");
        if let Some(label) = response.headers_mut().get_mut(header::CONTENT_TYPE)
            && label == "application/json"
            && (accepted.contains("vnd.kafka") || !accepted.contains("application/json"))
        {
            *label = HeaderValue::from_static(V2);
        }
        response
    }
}

pub(crate) fn ok(value: Value) -> Answer {
    with_status(StatusCode::OK, value)
}

pub(crate) fn with_status(status: StatusCode, value: Value) -> Answer {
    Ok((status, Json(value)).into_response())
}

pub(crate) fn no_content() -> Answer {
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// A name as a part of a URL.
pub(crate) fn escaped(name: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~')
        .remove(b'*');
    utf8_percent_encode(name, RESERVED).to_string()
}
