//! Builds each provider's client with exactly the chosen credentials. Left alone, `object_store` would try one source after the
//! other, and at last the instance metadata service.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as S3Key, Checksum};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};

use crate::config::{
    ACCESS_KEY, CREDENTIALS, Cloud, ConfigError, Credentials, Provider, SECRET_KEY, URL, wrong,
};
use crate::http::Connector;

/// Reads an environment variable.
pub(crate) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

struct Sources<'a> {
    cloud: &'a Cloud,
    environment: Environment<'a>,
}

impl Sources<'_> {
    fn optional(&self, name: &str) -> Option<String> {
        (self.environment)(name).filter(|value| !value.is_empty())
    }

    fn variable(&self, name: &str) -> Result<String, ConfigError> {
        let missing = || {
            wrong(
                CREDENTIALS,
                format!("this choice needs the environment variable {name}"),
            )
        };
        self.optional(name).ok_or_else(missing)
    }

    fn access_key(&self) -> Result<&str, ConfigError> {
        self.cloud
            .access_key
            .as_deref()
            .ok_or_else(|| wrong(ACCESS_KEY, "it is required for these credentials"))
    }

    fn secret_key(&self) -> Result<&str, ConfigError> {
        self.cloud
            .secret_key
            .as_deref()
            .ok_or_else(|| wrong(SECRET_KEY, "it is required for static credentials"))
    }
}

pub(crate) fn build(
    cloud: &Cloud,
    environment: Environment<'_>,
) -> Result<Arc<dyn ObjectStore>, ConfigError> {
    let sources = Sources { cloud, environment };
    let options = ClientOptions::new()
        .with_allow_http(cloud.endpoint.as_ref().is_some_and(|it| it.starts_with("http:")));
    // Every caller retries with a backoff of its own. These outlast the second for which some stores refuse a key's next write.
    let retry = RetryConfig {
        max_retries: 3,
        backoff: BackoffConfig {
            init_backoff: Duration::from_millis(400),
            ..BackoffConfig::default()
        },
        retry_timeout: cloud.timeout.min(Duration::from_secs(180)),
    };
    let connector = Connector::new(cloud)?;
    macro_rules! built {
        ($builder:expr) => {{
            let builder = $builder.with_client_options(options).with_retry(retry);
            builder
                .with_http_connector(connector)
                .build()
                .map(|it| Arc::new(it) as Arc<dyn ObjectStore>)
        }};
    }
    match cloud.provider {
        Provider::S3 => built!(s3(&sources)?).map_err(|error| wrong(URL, error.to_string())),
        // The library's message could quote the key.
        Provider::Gcs => built!(gcs(&sources)?).map_err(|_| {
            wrong(
                CREDENTIALS,
                "cannot read the credentials; expected the JSON of a service account key",
            )
        }),
        Provider::Azure => built!(azure(&sources)?).map_err(|_| {
            wrong(
                CREDENTIALS,
                "cannot read the credentials; expected an account key in Base64",
            )
        }),
    }
}

fn s3(sources: &Sources<'_>) -> Result<AmazonS3Builder, ConfigError> {
    let cloud = sources.cloud;
    // The store verifies a CRC of each upload, which costs far less than signing the body.
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(&cloud.bucket)
        .with_region(&cloud.region)
        .with_unsigned_payload(true)
        .with_checksum_algorithm(Checksum::CRC64NVME);
    if let Some(endpoint) = &cloud.endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    let from = |key, name| Ok::<_, ConfigError>((key, sources.variable(name)?));
    let mut settings = match cloud.credentials {
        Credentials::Static => vec![
            (S3Key::AccessKeyId, sources.access_key()?.to_owned()),
            (S3Key::SecretAccessKey, sources.secret_key()?.to_owned()),
        ],
        Credentials::Environment => vec![
            from(S3Key::AccessKeyId, "AWS_ACCESS_KEY_ID")?,
            from(S3Key::SecretAccessKey, "AWS_SECRET_ACCESS_KEY")?,
        ],
        Credentials::WebIdentity => vec![
            from(S3Key::WebIdentityTokenFile, "AWS_WEB_IDENTITY_TOKEN_FILE")?,
            from(S3Key::RoleArn, "AWS_ROLE_ARN")?,
        ],
        Credentials::Container => match from(
            S3Key::ContainerCredentialsRelativeUri,
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
        ) {
            Ok(relative) => vec![relative],
            Err(_) => vec![
                from(
                    S3Key::ContainerCredentialsFullUri,
                    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                )?,
                from(
                    S3Key::ContainerAuthorizationTokenFile,
                    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
                )?,
            ],
        },
        Credentials::Instance => Vec::new(),
    };
    if cloud.credentials == Credentials::Environment {
        settings.extend(from(S3Key::Token, "AWS_SESSION_TOKEN").ok());
    }
    if cloud.credentials == Credentials::WebIdentity {
        settings.extend(from(S3Key::StsEndpoint, "AWS_ENDPOINT_URL_STS").ok());
    }
    Ok(settings
        .into_iter()
        .fold(builder, |builder, (key, value)| builder.with_config(key, value)))
}

fn gcs(sources: &Sources<'_>) -> Result<GoogleCloudStorageBuilder, ConfigError> {
    let mut builder = GoogleCloudStorageBuilder::new().with_bucket_name(&sources.cloud.bucket);
    if let Some(endpoint) = &sources.cloud.endpoint {
        builder = builder.with_base_url(endpoint);
    }
    // The library prefers this file to the metadata service, and has no switch for that.
    let default_file = sources
        .optional("HOME")
        .map(|home| format!("{home}/.config/gcloud/application_default_credentials.json"));
    match (
        sources.cloud.credentials,
        default_file.filter(|path| std::path::Path::new(path).exists()),
    ) {
        (Credentials::Static, _) => Ok(builder.with_service_account_key(sources.secret_key()?)),
        (Credentials::Environment, _) => {
            Ok(builder.with_application_credentials(sources.variable("GOOGLE_APPLICATION_CREDENTIALS")?))
        }
        (Credentials::Instance, None) => Ok(builder),
        (Credentials::Instance, Some(path)) => Err(wrong(
            CREDENTIALS,
            format!("{path} would be used instead of the instance's credentials; remove it"),
        )),
        _ => Err(wrong(
            CREDENTIALS,
            "for GCS, expected static, environment or instance, which also covers GKE's workload identity",
        )),
    }
}

fn azure(sources: &Sources<'_>) -> Result<MicrosoftAzureBuilder, ConfigError> {
    let account = sources
        .access_key()
        .map_err(|_| wrong(ACCESS_KEY, "for Azure, set it to the name of the storage account"))?;
    let mut builder = MicrosoftAzureBuilder::new()
        .with_container_name(&sources.cloud.bucket)
        .with_account(account);
    if let Some(endpoint) = &sources.cloud.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    // It chooses among a machine's managed identities.
    if let Some(id) = sources.optional("AZURE_CLIENT_ID") {
        builder = builder.with_client_id(id);
    }
    let (kind, builder) = match sources.cloud.credentials {
        Credentials::Static => ("access_key", builder.with_access_key(sources.secret_key()?)),
        Credentials::Environment => (
            "access_key",
            builder.with_access_key(sources.variable("AZURE_STORAGE_ACCOUNT_KEY")?),
        ),
        Credentials::WebIdentity => {
            let builder = builder
                .with_client_id(sources.variable("AZURE_CLIENT_ID")?)
                .with_tenant_id(sources.variable("AZURE_TENANT_ID")?);
            (
                "workload_identity",
                builder.with_federated_token_file(sources.variable("AZURE_FEDERATED_TOKEN_FILE")?),
            )
        }
        Credentials::Container => (
            "managed_identity",
            builder.with_msi_endpoint(sources.variable("IDENTITY_ENDPOINT")?),
        ),
        Credentials::Instance => ("managed_identity", builder),
    };
    Ok(builder.with_config(AzureConfigKey::CredentialType, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_whose_variable_is_missing_names_it_and_tries_nothing_else() {
        let cases = [
            (Provider::S3, Credentials::Environment, "AWS_ACCESS_KEY_ID"),
            (
                Provider::S3,
                Credentials::WebIdentity,
                "AWS_WEB_IDENTITY_TOKEN_FILE",
            ),
            (
                Provider::S3,
                Credentials::Container,
                "AWS_CONTAINER_CREDENTIALS_FULL_URI",
            ),
            (
                Provider::Gcs,
                Credentials::Environment,
                "GOOGLE_APPLICATION_CREDENTIALS",
            ),
            (
                Provider::Azure,
                Credentials::Environment,
                "AZURE_STORAGE_ACCOUNT_KEY",
            ),
            (Provider::Azure, Credentials::WebIdentity, "AZURE_CLIENT_ID"),
            (Provider::Azure, Credentials::Container, "IDENTITY_ENDPOINT"),
        ];
        for (provider, credentials, variable) in cases {
            let cloud = Cloud {
                provider,
                bucket: "b".to_owned(),
                prefix: String::new(),
                endpoint: Some("http://127.0.0.1:1".to_owned()),
                region: "us-east-1".to_owned(),
                credentials,
                access_key: Some("a".to_owned()),
                secret_key: Some("s".to_owned()),
                trust_store: None,
                timeout: Duration::from_secs(1),
            };
            let sources = Sources {
                cloud: &cloud,
                environment: &|_| None,
            };
            let error = match provider {
                Provider::S3 => s3(&sources).err(),
                Provider::Gcs => gcs(&sources).err(),
                Provider::Azure => azure(&sources).err(),
            };
            assert!(error.unwrap().expected.ends_with(variable), "{variable}");
        }
    }
}
