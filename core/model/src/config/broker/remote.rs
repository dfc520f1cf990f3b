//! Tiered storage.

use super::super::row::*;

broker_keys! {
    "follower.fetch.last.tiered.offset.enable" Boolean "false", ANY, ClusterWide,
        "Whether an empty follower of a tiered partition copies only the segments that are not uploaded yet, instead of the whole local log. The setting of the leader applies.";
    "log.local.retention.bytes" Long "-2", at_least(-2), ClusterWide,
        "The default for local.retention.bytes.";
    "log.local.retention.ms" Long "-2", at_least(-2), ClusterWide,
        "The default for local.retention.ms.";
    "log.remote.copy.lag.bytes" Long "-1", at_least(-1), ClusterWide,
        "The default for remote.copy.lag.bytes.";
    "log.remote.copy.lag.ms" Long "0", at_least(-1), ClusterWide,
        "The default for remote.copy.lag.ms.";
    "log.remote.upload.interval.ms" Long "3600000", at_least(1), ClusterWide,
        "The default for remote.upload.interval.ms. Gracchus-specific.";
    "remote.backup.interval.ms" Long "600000", at_least(1), ReadOnly,
        "While the cluster has a tiered topic, how often changed metadata, schemas and group offsets are written to the bucket for `gracchus cluster restore`. Gracchus-specific.";
    "remote.fetch.max.wait.ms" Int "500", at_least(1), ClusterWide, LATER;
    "remote.list.offsets.request.timeout.ms" Long "30000", at_least(1), ClusterWide,
        "The timeout of a lookup by time in the bucket, if the request has none.";
    "remote.log.cache.bytes" Long "268435456", at_least(1_048_576), ReadOnly,
        "The maximum memory for data that was read from the bucket, including responses that are being sent. It is allocated on demand. Gracchus-specific.";
    "remote.log.index.file.cache.total.size.bytes" Long "1073741824", at_least(1), ClusterWide, LATER;
    "remote.log.manager.copier.thread.pool.size" Int "10", at_least(1), ClusterWide,
        "The maximum number of threads that upload, expire and compact remote segments. Each holds up to 8 MiB.";
    "remote.log.manager.copy.max.bytes.per.second" Long "9223372036854775807", at_least(1), ClusterWide,
        "The maximum rate at which a broker uploads.";
    "remote.log.manager.copy.quota.window.num" Int "11", at_least(1), ReadOnly, LATER;
    "remote.log.manager.copy.quota.window.size.seconds" Int "1", at_least(1), ReadOnly, LATER;
    "remote.log.manager.expiration.thread.pool.size" Int "10", at_least(1), ClusterWide, LATER;
    "remote.log.manager.fetch.max.bytes.per.second" Long "9223372036854775807", at_least(1), ClusterWide,
        "The maximum rate at which a broker downloads for consumers.";
    "remote.log.manager.fetch.quota.window.num" Int "11", at_least(1), ReadOnly, LATER;
    "remote.log.manager.fetch.quota.window.size.seconds" Int "1", at_least(1), ReadOnly, LATER;
    "remote.log.manager.follower.thread.pool.size" Int "2", at_least(1), ClusterWide, LATER;
    "remote.log.manager.task.interval.ms" Long "30000", at_least(1), ReadOnly,
        "How often a read replica polls the bucket, and how soon a failed deletion or compaction is retried. Uploads start within a second.";
    "remote.log.manager.thread.pool.size" Int "2", at_least(1), ReadOnly, LATER;
    "remote.log.metadata.custom.metadata.max.bytes" Int "128", at_least(0), ReadOnly, LATER;
    "remote.log.metadata.manager.class.name" String "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", NOT_EMPTY, ReadOnly, LATER;
    "remote.log.metadata.manager.class.path" String NONE, ANY, ReadOnly, LATER;
    "remote.log.metadata.manager.impl.prefix" String "rlmm.config.", NOT_EMPTY, ReadOnly, LATER;
    "remote.log.metadata.manager.listener.name" String NONE, ANY, ReadOnly, LATER;
    "remote.log.reader.max.pending.tasks" Int "100", at_least(1), ReadOnly, LATER;
    "remote.log.reader.threads" Int "10", at_least(1), ClusterWide,
        "The maximum number of threads that download for consumers.";
    "remote.log.storage.access.key" String NONE, ANY, ReadOnly,
        "The access key id for S3 with `static` credentials, or the storage account for Azure. Gracchus-specific.";
    "remote.log.storage.credentials" String NONE, ONE_OF(&["static", "environment", "web-identity", "container", "instance"]), ReadOnly,
        "Where the credentials for the bucket come from; required except for file://. No other source is tried. Gracchus-specific.";
    "remote.log.storage.endpoint" String NONE, ANY, ReadOnly,
        "The http or https URL of an object store other than the cloud provider's, such as MinIO. Gracchus-specific.";
    "remote.log.storage.manager.class.name" String NONE, ANY, ReadOnly, LATER;
    "remote.log.storage.manager.class.path" String NONE, ANY, ReadOnly, LATER;
    "remote.log.storage.manager.impl.prefix" String "rsm.config.", NOT_EMPTY, ReadOnly, LATER;
    "remote.log.storage.region" String "us-east-1", NOT_EMPTY, ReadOnly,
        "The region of an S3 bucket. Gracchus-specific.";
    "remote.log.storage.request.timeout.ms" Long "30000", at_least(1), ReadOnly,
        "The timeout of one request to the bucket, including its body of up to about 8 MiB. Gracchus-specific.";
    "remote.log.storage.secret.key" Password NONE, ANY, ReadOnly,
        "With `static` credentials, the secret access key for S3, the account key for Azure, or the JSON of a service account key for GCS. Gracchus-specific.";
    "remote.log.storage.ssl.truststore.location" String NONE, ANY, ReadOnly,
        "A PEM file with the certificate authorities of the object store, instead of the system's. Gracchus-specific.";
    "remote.log.storage.system.enable" Boolean "false", ANY, ReadOnly,
        "Whether topics may use tiered storage. It also needs remote.log.storage.url.";
    "remote.log.storage.url" String NONE, ANY, ReadOnly,
        "The bucket and an optional prefix: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, or file:///DIRECTORY if all brokers share that directory. Gracchus-specific.";
}
