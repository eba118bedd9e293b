//! The open file limit.
//!
//! Shells and systemd set a soft limit of 1024 for the sake of programs that use `select`, and let others raise it.
//! Half of the limit goes to API connections, and the rest to the log and everything else.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Below this, the log and the Docker client leave too few descriptors for serving clients.
const MIN_RECOMMENDED_LIMIT: u64 = 512;

/// Raises the soft limit to the hard limit.
pub(crate) fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current == maximum {
        return;
    }
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, ?current, ?maximum, "cannot raise the open file limit");
    }
}

/// Returns the current limit, and warns if it is low.
pub(crate) fn limit() -> u64 {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    if limit < MIN_RECOMMENDED_LIMIT {
        tracing::warn!(limit, "the open file limit is low; raise the hard limit (LimitNOFILE, ulimit -Hn)");
    }
    limit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raises_soft_limit_to_hard_limit() {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        let lower = Some(maximum.unwrap_or(u64::MAX).min(512));
        setrlimit(Resource::Nofile, Rlimit { current: lower, maximum }).unwrap();
        assert_eq!(Some(limit()), lower);
        raise_limit();
        assert_eq!(limit(), maximum.unwrap_or(u64::MAX));
    }
}
