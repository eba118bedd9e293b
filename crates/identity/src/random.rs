//! Cryptographically secure random numbers.

use crate::{Error, tls};

/// Returns a random node ID for a new agent.
pub fn random_number() -> Result<u64, Error> {
    random().map(u64::from_be_bytes)
}

pub(crate) fn random<const N: usize>() -> Result<[u8; N], Error> {
    let mut bytes = [0; N];
    let drawn = tls::provider().secure_random.fill(&mut bytes);
    drawn.map_err(|_| Error::unusable("the system random number generator failed"))?;
    Ok(bytes)
}
