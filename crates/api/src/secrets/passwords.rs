//! Generates the passwords of backing services, which no client ever sees, and checks those that users choose.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::{AppSpec, Ciphertext, DeployCommand, PathId, Plaintext, State};
use std::fs::File;
use std::io::Read as _;

/// The longest password that MySQL accepts.
const MYSQL_PASSWORD_BYTES_MAX: usize = 256;

/// Rejects a value that cannot be the password of a service, which either runs or is among `deployed`. The state
/// machine cannot check this, because it sees only ciphertext.
pub(crate) fn check<'a>(
    state: &'a State,
    deployed: impl Iterator<Item = &'a AppSpec>,
    path: &PathId,
    value: &Plaintext,
) -> Result<(), Error> {
    let running = path.password_owner().and_then(|id| state.live_app(&id)).map(|app| &app.current.spec);
    let Some(service) = deployed.chain(running).find(|spec| spec.service_password() == Some(path)) else {
        return Ok(());
    };
    let is_mysql = service.backing_service().is_some_and(|kind| kind.starts_with("mysql:"));
    let problem = match str::from_utf8(value.expose()) {
        Ok(text) if text.ends_with(['\n', '\r']) => "ends in a line break".to_owned(),
        Ok(text) if text.contains(['\n', '\r']) => "contains a line break".to_owned(),
        Ok(text) if is_mysql && text.len() > MYSQL_PASSWORD_BYTES_MAX => {
            format!("is longer than {MYSQL_PASSWORD_BYTES_MAX} bytes")
        }
        Ok(text) if !text.contains('\0') => return Ok(()),
        _ => "is not text".to_owned(),
    };
    Err(Error::UnusablePassword { service: service.id.clone(), problem })
}

/// Adds a password for each service in `command` that has none yet.
pub(crate) fn generate(api: &Api, state: &State, command: &mut DeployCommand) -> Result<(), Error> {
    let paths = command.apps.iter().map(|it| &it.0).filter_map(AppSpec::service_password);
    let missing = paths.filter(|it| state.secret(it).is_none());
    command.passwords = missing.map(|it| Ok((it.clone(), random_value(api, it)?))).collect::<Result<_, Error>>()?;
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
