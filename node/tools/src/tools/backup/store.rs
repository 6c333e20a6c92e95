//! The place of a backup: a directory, or a prefix in an S3-compatible bucket.

use std::{fmt, fs::File, io, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{TryStreamExt as _, future::BoxFuture};
use object_store::{
    ClientOptions, Error, ObjectStore, ObjectStoreExt as _, PutMode, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    local::LocalFileSystem,
    path::Path,
    prefix::PrefixStore,
};
use stakehold_raft::backup::Store;

use crate::{
    identity::pki,
    sys::{cleartext, files},
};

/// Limit on one request. The largest objects have about 10 MB.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const RETRIES: usize = 3;
/// Locked during each creation in a directory without hard links.
const CREATE_LOCK: &str = "create.lock";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    Directory(PathBuf),
    S3 { bucket: String, prefix: String },
}

/// What may be done to open a [`Location`].
#[derive(Clone, Copy, Debug)]
pub struct Access {
    /// Whether to create a missing directory.
    pub creates: bool,
    /// Whether, without keys, to ask the cloud's metadata service for them.
    pub uses_cloud_identity: bool,
}

impl Location {
    /// Reads `s3://BUCKET/PREFIX`, `file:///PATH` or a path.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        match text.split_once("://").map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest)) {
            None if !text.is_empty() => Ok(Self::Directory(text.into())),
            Some((scheme, path)) if scheme == "file" && path.starts_with('/') => Ok(Self::Directory(path.into())),
            Some((scheme, rest)) if scheme == "s3" => {
                let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let is_legal = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
                if bucket.is_empty() || !bucket.chars().all(is_legal) {
                    return Err(
                        "a bucket's name has letters, digits, dots and hyphens; keys go in the environment".into()
                    );
                }
                let prefix = Path::parse(prefix).map_err(|_| "the prefix has an empty, `.` or `..` part")?;
                Ok(Self::S3 { bucket: bucket.into(), prefix: prefix.into() })
            }
            _ => Err("expected a directory, file:///PATH or s3://BUCKET/PREFIX".into()),
        }
    }

    /// Sends no request yet.
    pub fn open(&self, access: Access) -> Result<Arc<dyn Store>, String> {
        let failed = |error: &dyn fmt::Display| format!("{self} cannot be opened: {error}.");
        let objects: Box<dyn ObjectStore> = match self {
            Self::Directory(path) => {
                if access.creates {
                    files::make_dir(path).map_err(|error| failed(&error))?;
                }
                if !path.is_dir() {
                    return Err(failed(&"there is no such directory"));
                }
                let local = LocalFileSystem::new_with_prefix(path).map_err(|error| failed(&error))?;
                Box::new(local.with_fsync(true))
            }
            Self::S3 { bucket, prefix } => {
                let variables = std::env::vars_os()
                    .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
                let builder = s3_builder(variables, access)?.with_bucket_name(bucket);
                // The HTTP client takes the process's default. It is set already if this runs a second time.
                let _ = Arc::unwrap_or_clone(pki::provider()).install_default();
                Box::new(PrefixStore::new(builder.build().map_err(|error| failed(&error))?, prefix.as_str()))
            }
        };
        let lock = if let Self::Directory(path) = self { Some(path.join(CREATE_LOCK)) } else { None };
        Ok(Arc::new(Objects(objects, lock)))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => path.display().fmt(f),
            Self::S3 { bucket, prefix } => write!(f, "s3://{bucket}/{prefix}"),
        }
    }
}

/// Configures a client from the `AWS_` variables.
fn s3_builder(variables: impl Iterator<Item = (String, String)>, access: Access) -> Result<AmazonS3Builder, String> {
    let retry = RetryConfig { max_retries: RETRIES, ..RetryConfig::default() };
    // Plain HTTP is used only if the operator names such an endpoint.
    let options = ClientOptions::new().with_timeout(REQUEST_TIMEOUT).with_allow_http(true);
    let mut builder = AmazonS3Builder::new().with_retry(retry).with_client_options(options);
    for (name, value) in variables.filter(|(name, value)| name.starts_with("AWS_") && !value.trim().is_empty()) {
        if let Ok(key) = name.to_ascii_lowercase().parse() {
            builder = builder.with_config(key, value.trim());
        }
    }
    let has = |key| builder.get_config_value(&key).is_some();
    if !(access.uses_cloud_identity || has(AmazonS3ConfigKey::AccessKeyId) && has(AmazonS3ConfigKey::SecretAccessKey)) {
        return Err(
            "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give --cloud-identity to use the role of this \
                    machine or pod."
                .into(),
        );
    }
    let endpoints =
        [AmazonS3ConfigKey::Endpoint, AmazonS3ConfigKey::S3Endpoint].map(|key| builder.get_config_value(&key));
    let is_url =
        |url: &str| url.parse::<hyper::Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
    if endpoints.iter().flatten().any(|url| !is_url(url)) {
        return Err("AWS_ENDPOINT_URL is not an address like https://s3.example.org:9000.".into());
    }
    endpoints.iter().flatten().try_for_each(|url| cleartext::require_private(url, "signed requests and the backup"))?;
    Ok(builder)
}

/// For a directory, with the path of its [`CREATE_LOCK`].
struct Objects(Box<dyn ObjectStore>, Option<PathBuf>);

impl Objects {
    /// A directory's atomic creation is a hard link, which many network shares lack.
    async fn create_under_lock(&self, lock: &std::path::Path, name: &str, body: Bytes) -> io::Result<bool> {
        let lock = File::options().create(true).append(true).open(lock)?;
        lock.try_lock()?;
        if self.get(name).await?.is_some() {
            return Ok(false);
        }
        self.replace(name, body).await.map(|()| true)
    }
}

impl Store for Objects {
    fn get<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<Option<Bytes>>> {
        Box::pin(async move {
            match self.0.get(&name.into()).await {
                Err(Error::NotFound { .. }) => Ok(None),
                found => Ok(Some(found?.bytes().await?)),
            }
        })
    }

    fn create<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<bool>> {
        Box::pin(async move {
            match (self.0.put_opts(&name.into(), body.clone().into(), PutMode::Create.into()).await, &self.1) {
                (Err(Error::AlreadyExists { .. }), _) => Ok(false),
                (Err(_), Some(lock)) => self.create_under_lock(lock, name, body).await,
                (put, _) => Ok(put.map(|_| true)?),
            }
        })
    }

    fn replace<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move { Ok(self.0.put(&name.into(), body.into()).await.map(drop)?) })
    }

    fn remove<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            match self.0.delete(&name.into()).await {
                Err(Error::NotFound { .. }) => Ok(()),
                removed => Ok(removed?),
            }
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(async move {
            Ok(self.0.list(Some(&folder.into())).map_ok(|meta| meta.location.into()).try_collect().await?)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_is_a_path_or_a_bucket_with_a_prefix() {
        let s3 = |prefix: &str| Ok(Location::S3 { bucket: "b".into(), prefix: prefix.into() });
        assert_eq!(Location::parse(" S3://b/one/two/ "), s3("one/two"));
        assert_eq!(Location::parse("s3://b"), s3(""));
        assert_eq!(Location::parse("file:///var/b"), Location::parse("/var/b"));
        for text in ["", "s3://", "s3://key:secret@b", "s3://b/../c", "gs://b", "file://relative", "https://b.example"]
        {
            assert!(Location::parse(text).is_err(), "{text}");
        }
    }

    #[tokio::test]
    async fn creation_without_hard_links_replaces_nothing_and_waits_for_another_writer() {
        let dir = tempfile::tempdir().unwrap();
        let (objects, lock) =
            (Objects(Box::new(LocalFileSystem::new_with_prefix(&dir).unwrap()), None), dir.path().join(CREATE_LOCK));
        for (body, is_new) in [("first", true), ("second", false)] {
            assert_eq!(objects.create_under_lock(&lock, "log/1", body.into()).await.unwrap(), is_new);
        }
        assert_eq!(objects.get("log/1").await.unwrap().unwrap(), "first");
        let other = File::open(&lock).unwrap();
        other.lock().unwrap();
        assert!(objects.create_under_lock(&lock, "log/2", "third".into()).await.is_err());
    }

    #[test]
    fn without_keys_the_metadata_service_needs_a_flag() {
        let configure = |variables: &[(&str, &str)], uses_cloud_identity| {
            let variables = variables.iter().map(|(name, value)| (format!("AWS_{name}"), (*value).to_owned()));
            s3_builder(variables, Access { creates: false, uses_cloud_identity }).map(drop)
        };
        let (id, secret) = (("ACCESS_KEY_ID", "id"), ("SECRET_ACCESS_KEY", "secret\n"));
        assert!(configure(&[], false).unwrap_err().contains("--cloud-identity"));
        assert!(configure(&[id, ("SECRET_ACCESS_KEY", " ")], false).is_err());
        assert_eq!([configure(&[], true), configure(&[id, secret], false)], [Ok(()), Ok(())]);
        let remote = configure(&[id, secret, ("ENDPOINT_URL", "http://s3.example")], false);
        assert!(remote.unwrap_err().contains("--allow-plain"));
        assert!(
            configure(&[id, secret, ("ENDPOINT_URL", "127.0.0.1:1")], false).unwrap_err().contains("AWS_ENDPOINT_URL")
        );
    }
}
