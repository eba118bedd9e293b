//! Loads and renews the API's TLS certificate, from the operator's files or from the cluster CA.

use crate::config::{ServerConfig, Tls};
use anyhow::{Context, anyhow};
use http_client::tls::Certificate;
use identity::{Ca, Validity};
use prometheus::{IntGauge, Registry};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use tokio::time::sleep;

/// How often to check for a new certificate.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);

/// Delay before a retry, in case only one of the certificate and key files has been written.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Keeps the API's certificate up to date.
pub(crate) struct CertReloader {
    source: Source,
    /// The certificate in use.
    pair: PemPair,
    current: Certificate,
    /// The last renewal error that was logged.
    failure: Option<String>,
    expiry: IntGauge,
    is_stale: IntGauge,
}

/// Where certificates come from.
#[derive(Clone)]
enum Source {
    /// The operator's files.
    Files { certificate: PathBuf, key: PathBuf },
    /// Issued for `hosts` by the CA in `data_dir`.
    Ca { data_dir: PathBuf, hosts: Vec<String> },
}

/// A certificate chain and its key, in PEM.
#[derive(PartialEq, Eq)]
struct PemPair {
    certificates: Vec<u8>,
    key: Vec<u8>,
}

impl CertReloader {
    /// Loads the initial certificate. Returns `None` if TLS is disabled.
    pub(crate) fn new(config: &ServerConfig, registry: &Registry) -> anyhow::Result<Option<Self>> {
        let source = match &config.tls {
            Tls::Off => return Ok(None),
            Tls::Files { certificate, key } => Source::Files { certificate: certificate.clone(), key: key.clone() },
            Tls::ClusterCa => Source::Ca { data_dir: config.member.data_dir.clone(), hosts: hosts(config) },
        };
        Self::from_source(source, registry).context("cannot load the API certificate").map(Some)
    }

    fn from_source(source: Source, registry: &Registry) -> anyhow::Result<Self> {
        let pair = source.read()?;
        let current =
            Certificate::new(&pair.certificates, &pair.key).map_err(|it| anyhow!(source.describe_error(&it)))?;
        let expiry = IntGauge::new(
            "ekiden_http_certificate_until_seconds",
            "Expiry of the API certificate, in seconds since the Unix epoch.",
        )?;
        let help = "Whether the API still serves its old certificate because the new one is unusable (1 or 0).";
        let is_stale = IntGauge::new("ekiden_http_certificate_stale", help)?;
        registry.register(Box::new(expiry.clone()))?;
        registry.register(Box::new(is_stale.clone()))?;
        let kept = Self { source, pair, current, failure: None, expiry, is_stale };
        kept.update_metrics();
        Ok(kept)
    }

    /// Returns a handle that always holds the current certificate.
    pub(crate) fn certificate(&self) -> Certificate {
        self.current.clone()
    }

    /// Checks for new certificates forever.
    pub(crate) async fn run(mut self) {
        loop {
            sleep(RELOAD_INTERVAL).await;
            self.check().await;
        }
    }

    async fn check(&mut self) {
        let mut renewed = self.renew().await;
        if renewed.is_err() {
            sleep(RETRY_DELAY).await;
            renewed = self.renew().await;
        }
        let failure = renewed.err().map(|it| format!("{it:#}"));
        self.is_stale.set(failure.is_some().into());
        if let Some(why) = failure.as_ref().filter(|_| failure != self.failure) {
            tracing::error!(why, "the new API certificate is unusable; still serving the previous one");
        }
        self.failure = failure;
    }

    async fn renew(&mut self) -> anyhow::Result<()> {
        let (source, is_good) =
            (self.source.clone(), self.validity().is_some_and(|it| !it.is_half_over(SystemTime::now())));
        let shown = is_good.then(|| identity::ca_fingerprints(&self.pair.certificates));
        let renewed = tokio::task::spawn_blocking(move || source.renew(shown)).await??;
        let Some(pair) = renewed.filter(|it| *it != self.pair) else { return Ok(()) };
        self.current.replace(&pair.certificates, &pair.key).map_err(|it| anyhow!(self.source.describe_error(&it)))?;
        self.pair = pair;
        self.update_metrics();
        tracing::info!(valid = self.validity().map(tracing::field::display), "loaded a new API certificate");
        Ok(())
    }

    fn validity(&self) -> Option<Validity> {
        Validity::of_pem(&self.pair.certificates)
    }

    fn update_metrics(&self) {
        self.expiry.set(self.validity().map_or(0, |it| it.to));
    }
}

impl Source {
    fn read(&self) -> anyhow::Result<PemPair> {
        match self {
            Self::Files { certificate, key } => {
                let read = |it: &PathBuf| std::fs::read(it).with_context(|| format!("cannot read {}", it.display()));
                Ok(PemPair { certificates: read(certificate)?, key: read(key)? })
            }
            Self::Ca { data_dir, hosts } => {
                let authority = Ca::load(data_dir)?.context("this server does not have the CA key")?;
                let (certificates, key) = authority.issue_https(hosts, SystemTime::now())?;
                Ok(PemPair { certificates: certificates.into_bytes(), key: key.into_bytes() })
            }
        }
    }

    /// Reads or issues a certificate. `shown` holds the CA fingerprints of the current one, if it is not due for
    /// renewal. Returns `None` if they are unchanged.
    fn renew(&self, shown: Option<Vec<String>>) -> anyhow::Result<Option<PemPair>> {
        if let (Self::Ca { data_dir, .. }, Some(shown)) = (self, shown)
            && Ca::load(data_dir)?.is_some_and(|it| it.fingerprints() == shown)
        {
            return Ok(None);
        }
        self.read().map(Some)
    }

    /// Prefixes an error with the file names, if any.
    fn describe_error(&self, why: &str) -> String {
        match self {
            Self::Files { certificate, key } => format!("{} and {}: {why}", certificate.display(), key.display()),
            Self::Ca { .. } => why.to_owned(),
        }
    }
}

/// Returns the names and addresses that the certificate must cover.
fn hosts(config: &ServerConfig) -> Vec<String> {
    let own = config.member.members.get(&config.member.id).map(|it| it.http.as_str());
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let all = own.into_iter().chain(config.allowed_hosts.iter().map(String::as_str)).map(strip_port);
    let all = all.chain(["localhost", "127.0.0.1", "::1", machine.trim()]);
    all.filter(|it| !it.is_empty()).map(str::to_owned).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Strips the port and brackets from `host[:port]`.
fn strip_port(place: &str) -> &str {
    let host = place.rsplit_once(':').filter(|(_, port)| !port.contains(']')).map_or(place, |it| it.0);
    host.trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strips_port_from_host() {
        for (place, expect) in
            [("10.0.0.1:8080", "10.0.0.1"), ("[::1]:80", "::1"), ("[::1]", "::1"), ("*.a.example", "*.a.example")]
        {
            assert_eq!(strip_port(place), expect);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reloads_files_and_reports_broken_ones() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Ca::generate("test", SystemTime::now()).unwrap();
        let [certificate, key] = ["c.pem", "k.pem"].map(|it| dir.path().join(it));
        let write = || {
            let made = authority.issue_https(&["a.example".to_owned()], SystemTime::now()).unwrap();
            std::fs::write(&certificate, &made.0).unwrap();
            made
        };
        let (_, first) = write();
        std::fs::write(&key, first).unwrap();
        let source = Source::Files { certificate: certificate.clone(), key: key.clone() };
        let mut kept = CertReloader::from_source(source, &Registry::new()).unwrap();
        assert!(kept.expiry.get() > 0);
        // The certificate has been written, but not its key.
        let (second, its_key) = write();
        kept.check().await;
        assert_eq!(kept.is_stale.get(), 1);
        assert!(kept.failure.as_ref().unwrap().contains("c.pem and "), "{:?}", kept.failure);
        assert!(kept.pair.certificates != second.as_bytes());
        std::fs::write(&key, its_key).unwrap();
        kept.check().await;
        assert_eq!((kept.is_stale.get(), &kept.failure), (0, &None));
        assert!(kept.pair.certificates == second.as_bytes());
    }
}
