//! Generates random secret values, such as the passwords of backing services. No client ever sees them.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::{AppSpec, Ciphertext, DeployCommand, PathId, Plaintext, State};
use std::fs::File;
use std::io::Read as _;

/// Adds a password for each service in `order` that has none yet.
pub(crate) fn generate(api: &Api, state: &State, order: &mut DeployCommand) -> Result<(), Error> {
    let paths = order.apps.iter().map(|it| &it.0).filter_map(AppSpec::service_password);
    let missing = paths.filter(|it| state.secret(it).is_none());
    order.passwords = missing.map(|it| Ok((it.clone(), random_value(api, it)?))).collect::<Result<_, Error>>()?;
    Ok(())
}

/// Returns 128 random bits, encrypted for the secret at `path`. As hexadecimal digits, they need no quoting in URLs,
/// SQL or shells.
pub(crate) fn random_value(api: &Api, path: &PathId) -> Result<Ciphertext, Error> {
    let mut bits = [0; 16];
    let read = File::open("/dev/urandom").and_then(|mut it| it.read_exact(&mut bits));
    read.map_err(|err| Error::EncryptionFailed(format!("cannot read random bytes: {err}")))?;
    let value = Plaintext::new(format!("{:032x}", u128::from_be_bytes(bits)).into_bytes());
    api.control.seal(path, &value).map_err(Error::EncryptionFailed)
}
