apiVersion: v2
name: gracchus
description: An event-streaming platform that speaks the Apache Kafka protocol
type: application
# `cargo xtask release` packs the chart with the workspace's version.
version: 1.0.0
appVersion: 1.0.0
