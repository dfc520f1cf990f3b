# Three nodes in the style of apache/kafka.
x-environment: &environment
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: INTERNAL://:19092,CONTROLLER://:9093,HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@one:9093,2@two:9093,3@three:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_LOG_DIRS: /var/lib/kafka/data
x-healthcheck: &healthcheck
  test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:19092

services:
  one:
    ports: ["9092:9092"]
    volumes: ["one:/var/lib/kafka/data"]
    healthcheck: *healthcheck
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://one:19092,HOST://localhost:9092
  two:
    ports: ["9094:9092"]
    volumes: ["two:/var/lib/kafka/data"]
    healthcheck: *healthcheck
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://two:19092,HOST://localhost:9094
  three:
    ports: ["9095:9092"]
    volumes: ["three:/var/lib/kafka/data"]
    healthcheck: *healthcheck
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://three:19092,HOST://localhost:9095

volumes: { one: {}, two: {}, three: {} }
