//! A client with the thread that does its work, and the way Python waits for that.
//!
//! Each has a thread of its own, which ends with it; so one that is made after a `fork` owes nothing to the parent.

use std::pin::pin;
use std::time::Duration;

use client::{Client, ClientConfig, ConsumerConfig, ProducerConfig, apply_settings};
use pyo3::prelude::*;
use serde_json::Value;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use crate::admin;
use crate::failure::{Failure, TIMED_OUT, raised};

/// The longest wait between two looks for Ctrl-C.
pub(crate) const SLICE: Duration = Duration::from_millis(100);

/// Python's seconds; `None` and negative ones mean no end.
pub(crate) fn patience(seconds: Option<f64>) -> Duration {
    const FOR_EVER: Duration = Duration::from_secs(10 * 365 * 86_400);
    let given = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    given.map_or(FOR_EVER, |given| given.min(FOR_EVER))
}

#[pyclass(frozen, module = "gracchus._native")]
pub(crate) struct Cluster {
    pub(crate) client: Client,
    pub(crate) producer: ProducerConfig,
    pub(crate) consumer: ConsumerConfig,
    pub(crate) runtime: Handle,
    _ends_the_thread: oneshot::Sender<()>,
}

impl Cluster {
    /// Waits without the GIL. A signal's exception drops the future, as the end of the time does.
    pub(crate) fn wait<T: Send>(
        &self,
        py: Python<'_>,
        seconds: Option<f64>,
        future: impl Future<Output = T> + Send,
    ) -> PyResult<T> {
        let context = self.runtime.enter();
        let mut future = pin!(tokio::time::timeout(patience(seconds), future));
        drop(context);
        loop {
            let slice = async { tokio::time::timeout(SLICE, future.as_mut()).await };
            match py.detach(|| self.runtime.block_on(slice)) {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(_)) => {
                    let text = format!("timed out after {:.1} s", seconds.unwrap_or_default());
                    return Err(Failure::new(TIMED_OUT, text).into());
                }
                Err(_) => py.check_signals()?,
            }
        }
    }
}

#[pymethods]
impl Cluster {
    /// Takes settings by the client's names.
    #[new]
    fn new(settings: Vec<(String, String)>) -> PyResult<Cluster> {
        let mut config = ClientConfig::default();
        let (mut producer, mut consumer) = (ProducerConfig::default(), ConsumerConfig::default());
        let settings = settings.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let unknown = apply_settings(&mut [&mut config, &mut producer, &mut consumer], settings)
            .map_err(|error| raised(error.into()))?;
        if let Some(name) = unknown.first() {
            return Err(Failure::invalid(format!("no such configuration property: `{name}`")).into());
        }
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (ends, ended) = oneshot::channel::<()>();
        let thread = std::thread::Builder::new().name("gracchus".to_owned());
        thread.spawn(move || runtime.block_on(ended))?;
        let client = {
            let _context = handle.enter();
            Client::new(config)
        };
        Ok(Cluster {
            client: client.map_err(raised)?,
            producer,
            consumer,
            runtime: handle,
            _ends_the_thread: ends,
        })
    }

    /// One call of [`admin`], from JSON to JSON.
    fn call(&self, py: Python<'_>, name: &str, asked: &str, seconds: Option<f64>) -> PyResult<String> {
        let asked: Value =
            serde_json::from_str(asked).map_err(|error| Failure::invalid(error.to_string()))?;
        let answer = self.wait(py, seconds, Box::pin(admin::call(&self.client, name, &asked)))??;
        Ok(answer.to_string())
    }
}
