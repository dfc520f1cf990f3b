//! The handlers of Kafka's APIs, their dispatch, and SASL authentication. Kafka: `KafkaApis` and `ControllerApis`.

pub mod dispatch;
pub mod handlers;
pub mod logins;
pub mod service;
pub mod telemetry;
