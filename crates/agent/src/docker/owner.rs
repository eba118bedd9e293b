//! Makes a container's user the owner of its secret files. Only the image may define that user.

use super::spec::ContainerRequest;
use super::volumes::MountRequest;
use super::{Docker, Error, READ_DEADLINE, local_rejection};
use bollard::query_parameters::{DownloadFromContainerOptions, InspectContainerOptions};
use futures::StreamExt;
use std::io::Read;

/// The container's user database.
const USERS: &str = "/etc/passwd";

/// The read limit for that file.
const USERS_BYTES_MAX: usize = 1 << 20;

impl Docker {
    /// Sets the owner of a container's secret files, between creating and starting it.
    pub(super) async fn chown_secrets(&self, piece: &ContainerRequest) -> Result<(), Error> {
        let files = || piece.wanted.iter().filter(|it| it.secret.is_some());
        if files().next().is_none() {
            return Ok(());
        }
        let user = self.container_uid(&piece.name).await?;
        for MountRequest { path, staging_path, .. } in files() {
            std::os::unix::fs::chown(staging_path, Some(user), None)
                .map_err(|it| local_rejection(format!("cannot make user {user} the owner of secret '{path}': {it}")))?;
        }
        Ok(())
    }

    /// Returns the UID that a container runs as.
    pub(super) async fn container_uid(&self, container: &str) -> Result<u32, Error> {
        let options = None::<InspectContainerOptions>;
        let found = self.call("inspect", READ_DEADLINE, |it| it.inspect_container(container, options)).await?;
        let user = found.config.and_then(|it| it.user).unwrap_or_default();
        let name = user.split(':').next().unwrap_or_default();
        match name.parse() {
            Ok(number) => Ok(number),
            Err(_) if name.is_empty() => Ok(0),
            Err(_) => {
                let users = self.read_passwd(container).await?;
                find_uid(&users, name).ok_or_else(|| local_rejection(format!("its image has no user '{name}'")))
            }
        }
    }

    /// Reads a container's `/etc/passwd`.
    async fn read_passwd(&self, container: &str) -> Result<String, Error> {
        let options = DownloadFromContainerOptions { path: USERS.to_owned() };
        let packed = self.call("archive", READ_DEADLINE, |it| async move {
            let mut pieces = std::pin::pin!(it.download_from_container(container, Some(options)));
            let mut packed = Vec::new();
            while let Some(piece) = pieces.next().await {
                packed.extend_from_slice(&piece?);
                if packed.len() > USERS_BYTES_MAX {
                    break;
                }
            }
            Ok(packed)
        });
        let packed = packed.await?;
        let mut text = String::new();
        let unpacked = tar::Archive::new(&packed[..]).entries().and_then(|mut files| match files.next() {
            Some(file) => file?.read_to_string(&mut text),
            None => Ok(0),
        });
        unpacked.map_err(|it| local_rejection(format!("cannot read {USERS} in its image: {it}")))?;
        Ok(text)
    }
}

/// Looks up a UID in passwd(5) text.
fn find_uid(users: &str, name: &str) -> Option<u32> {
    users.lines().find_map(|line| {
        let mut fields = line.split(':');
        (fields.next() == Some(name)).then(|| fields.nth(1)?.parse().ok())?
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_uid_by_name() {
        let users = "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534::/:/sbin/nologin\nodd:x\n";
        assert_eq!(["root", "nobody", "odd", "no"].map(|it| find_uid(users, it)), [Some(0), Some(65534), None, None]);
    }
}
