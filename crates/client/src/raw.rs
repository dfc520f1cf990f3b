//! Requests that the caller makes itself, for tools that work on batches rather than records. Nothing is tried again here.

use std::sync::Arc;

use wire::Request;

use crate::client::{Client, Use, WhenMissing};
use crate::error::ClientError;

impl Client {
    /// Sends a request to a broker, at the highest common version up to `version_max`. Each `line` is a
    /// separate connection, so a request that waits on the broker delays only requests with the same `line`.
    pub async fn ask_broker<R: Request>(
        &self,
        broker: i32,
        line: u8,
        request: &R,
        version_max: i16,
    ) -> Result<R::Response, ClientError> {
        let connection = self.to_broker(broker, Use::Line(line)).await?;
        let version = connection.version::<R>()?.min(version_max);
        connection
            .call_at(request, version, self.config().request_timeout)
            .await
    }

    /// Refreshes the partition leaders of these topics, without retrying. Read the result with
    /// [`Client::metadata`].
    pub async fn refresh_leaders(&self, topics: &[Arc<str>]) -> Result<(), ClientError> {
        self.look_for_leaders(topics, WhenMissing::Fail).await
    }
}
