//! The flags that say how to reach a bucket.

use super::settings::read;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;
use wire::v3::SnapshotStore;

/// A command that includes these flags puts its flags for the store's URL in the group `which_store`.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct StoreAccess {
    /// The URL of an S3-compatible service [default: Amazon S3]
    #[arg(long, requires = "which_store", value_name = "URL")]
    endpoint: Option<String>,
    /// The S3 region
    #[arg(long, requires = "which_store", value_name = "NAME")]
    region: Option<String>,
    /// The S3 access key ID [default: each machine's environment or IAM role]
    #[arg(long, requires_all = ["which_store", "secret_access_key_file"], value_name = "ID")]
    access_key_id: Option<String>,
    /// Read the S3 secret access key from this file; `-` is stdin
    #[arg(long, requires = "access_key_id", value_name = "FILE")]
    secret_access_key_file: Option<String>,
}

impl StoreAccess {
    /// Returns the store at `url`, with its secret.
    pub(crate) fn read(&self, session: &mut Session<'_>, url: &str) -> Result<SnapshotStore> {
        Ok(SnapshotStore {
            url: url.to_owned(),
            endpoint: self.endpoint.clone(),
            region: self.region.clone(),
            access_key_id: self.access_key_id.clone(),
            secret_access_key: self.secret_access_key_file.as_ref().map(|file| read(session, file)).transpose()?,
        })
    }
}
