//! The certificate that the API shows: the operator's own, or one of the cluster's authority; and that it stays good.

use crate::config::{ServerConfig, Tls};
use anyhow::{Context, anyhow};
use http_client::tls::Certificate;
use identity::{Authority, Span};
use prometheus::{IntGauge, Registry};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use tokio::time::sleep;

/// How often it is looked whether there is a new one.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// Who writes a certificate and its key has written both in this time.
const WRITTEN_WITHIN: Duration = Duration::from_secs(2);

/// A certificate that is kept good.
pub(crate) struct Kept {
    source: Source,
    /// What is shown.
    pair: Pair,
    shown: Certificate,
    /// Why there is no new one, as it was told last.
    failure: Option<String>,
    until: IntGauge,
    is_stale: IntGauge,
}

/// Where certificates come from.
#[derive(Clone)]
enum Source {
    /// The operator's files.
    Files { certificate: PathBuf, key: PathBuf },
    /// The authority in this data directory, for these hosts.
    Authority { data_dir: PathBuf, hosts: Vec<String> },
}

/// A certificate, with those of who made it, and its key: PEM.
#[derive(PartialEq, Eq)]
struct Pair {
    certificates: Vec<u8>,
    key: Vec<u8>,
}

impl Kept {
    /// The first certificate; `None` where the API is served in the clear.
    pub(crate) fn new(config: &ServerConfig, registry: &Registry) -> anyhow::Result<Option<Self>> {
        let source = match &config.tls {
            Tls::Off => return Ok(None),
            Tls::Files { certificate, key } => Source::Files { certificate: certificate.clone(), key: key.clone() },
            Tls::Authority => Source::Authority { data_dir: config.member.data_dir.clone(), hosts: hosts(config) },
        };
        Self::of(source, registry).context("the API has no certificate").map(Some)
    }

    fn of(source: Source, registry: &Registry) -> anyhow::Result<Self> {
        let pair = source.read()?;
        let shown = Certificate::new(&pair.certificates, &pair.key).map_err(|it| anyhow!(source.explain(&it)))?;
        let until = IntGauge::new(
            "ekiden_http_certificate_until_seconds",
            "Until when the API's certificate is good, in seconds since 1970.",
        )?;
        let help = "1 while the API shows an old certificate because the new one cannot be used.";
        let is_stale = IntGauge::new("ekiden_http_certificate_stale", help)?;
        registry.register(Box::new(until.clone()))?;
        registry.register(Box::new(is_stale.clone()))?;
        let kept = Self { source, pair, shown, failure: None, until, is_stale };
        kept.measure();
        Ok(kept)
    }

    /// What is shown, now and later.
    pub(crate) fn certificate(&self) -> Certificate {
        self.shown.clone()
    }

    /// Shows each new certificate, for as long as this runs.
    pub(crate) async fn keep(mut self) {
        loop {
            sleep(LOOK_EVERY).await;
            self.look().await;
        }
    }

    async fn look(&mut self) {
        let mut renewed = self.renew().await;
        if renewed.is_err() {
            sleep(WRITTEN_WITHIN).await;
            renewed = self.renew().await;
        }
        let failure = renewed.err().map(|it| format!("{it:#}"));
        self.is_stale.set(failure.is_some().into());
        if let Some(why) = failure.as_ref().filter(|_| failure != self.failure) {
            tracing::error!(why, "the API's new certificate cannot be used; the one before is shown on");
        }
        self.failure = failure;
    }

    async fn renew(&mut self) -> anyhow::Result<()> {
        let (source, is_good) =
            (self.source.clone(), self.valid().is_some_and(|it| !it.is_half_over(SystemTime::now())));
        let shown = is_good.then(|| identity::authorities_in(&self.pair.certificates));
        let renewed = tokio::task::spawn_blocking(move || source.renew(shown)).await??;
        let Some(pair) = renewed.filter(|it| *it != self.pair) else { return Ok(()) };
        self.shown.replace(&pair.certificates, &pair.key).map_err(|it| anyhow!(self.source.explain(&it)))?;
        self.pair = pair;
        self.measure();
        tracing::info!(valid = self.valid().map(tracing::field::display), "the API shows a new certificate");
        Ok(())
    }

    fn valid(&self) -> Option<Span> {
        Span::of_pem(&self.pair.certificates)
    }

    fn measure(&self) {
        self.until.set(self.valid().map_or(0, |it| it.to));
    }
}

impl Source {
    fn read(&self) -> anyhow::Result<Pair> {
        match self {
            Self::Files { certificate, key } => {
                let read = |it: &PathBuf| std::fs::read(it).with_context(|| format!("cannot read {}", it.display()));
                Ok(Pair { certificates: read(certificate)?, key: read(key)? })
            }
            Self::Authority { data_dir, hosts } => {
                let authority = Authority::load(data_dir)?.context("this member has not got the authority's key")?;
                let (certificates, key) = authority.certify_server(hosts, SystemTime::now())?;
                Ok(Pair { certificates: certificates.into_bytes(), key: key.into_bytes() })
            }
        }
    }

    /// What is there now. None: the authority needs not make another certificate for who shows a good one, with these
    /// authorities behind it.
    fn renew(&self, shown: Option<Vec<String>>) -> anyhow::Result<Option<Pair>> {
        if let (Self::Authority { data_dir, .. }, Some(shown)) = (self, shown)
            && Authority::load(data_dir)?.is_some_and(|it| it.fingerprints() == shown)
        {
            return Ok(None);
        }
        self.read().map(Some)
    }

    /// Says where it is that something is wrong.
    fn explain(&self, why: &str) -> String {
        match self {
            Self::Files { certificate, key } => format!("{} and {}: {why}", certificate.display(), key.display()),
            Self::Authority { .. } => why.to_owned(),
        }
    }
}

/// Under which names and addresses the API of this member is called.
fn hosts(config: &ServerConfig) -> Vec<String> {
    let own = config.member.members.get(&config.member.id).map(|it| it.http.as_str());
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let all = own.into_iter().chain(config.hosts.iter().map(String::as_str)).map(bare);
    let all = all.chain(["localhost", "127.0.0.1", "::1", machine.trim()]);
    all.filter(|it| !it.is_empty()).map(str::to_owned).collect::<BTreeSet<_>>().into_iter().collect()
}

/// The host of `host:port`, or of a host alone.
fn bare(place: &str) -> &str {
    let host = place.rsplit_once(':').filter(|(_, port)| !port.contains(']')).map_or(place, |it| it.0);
    host.trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_without_ports() {
        for (place, expect) in
            [("10.0.0.1:8080", "10.0.0.1"), ("[::1]:80", "::1"), ("[::1]", "::1"), ("*.a.example", "*.a.example")]
        {
            assert_eq!(bare(place), expect);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn new_files_are_shown_and_broken_ones_are_told_of() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::found("test", SystemTime::now()).unwrap();
        let [certificate, key] = ["c.pem", "k.pem"].map(|it| dir.path().join(it));
        let write = || {
            let made = authority.certify_server(&["a.example".to_owned()], SystemTime::now()).unwrap();
            std::fs::write(&certificate, &made.0).unwrap();
            made
        };
        let (_, first) = write();
        std::fs::write(&key, first).unwrap();
        let source = Source::Files { certificate: certificate.clone(), key: key.clone() };
        let mut kept = Kept::of(source, &Registry::new()).unwrap();
        assert!(kept.until.get() > 0);
        // A certificate whose key is not there yet.
        let (second, its_key) = write();
        kept.look().await;
        assert_eq!(kept.is_stale.get(), 1);
        assert!(kept.failure.as_ref().unwrap().contains("c.pem and "), "{:?}", kept.failure);
        assert!(kept.pair.certificates != second.as_bytes());
        std::fs::write(&key, its_key).unwrap();
        kept.look().await;
        assert_eq!((kept.is_stale.get(), &kept.failure), (0, &None));
        assert!(kept.pair.certificates == second.as_bytes());
    }
}
