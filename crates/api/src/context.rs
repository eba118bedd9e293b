//! What every request is answered with: the control plane, the settings, and what requests share.

use crate::images::Images;
use crate::login::{Login, Provider};
use crate::scoped::Scoped;
use crate::shared::archive::Archive;
use crate::shared::audit::Audit;
use crate::shared::backups::{Backups, Schedule};
use crate::shared::callbacks::{Callbacks, Source};
use crate::shared::line::Waiting;
use crate::shared::logging::Logging;
use crate::shared::metrics::HttpMetrics;
use crate::shared::printed::Definitions;
use crate::shared::told::{Frame, Position, Told};
use crate::transport::bodies::Bodies;
use crate::transport::connection::Limits;
use crate::transport::error::Error;
use crate::transport::origin::Hosts;
use crate::transport::proxy::Proxy;
use crate::transport::readers::{Readers, ReadersMax};
use crate::transport::request::Request;
use crate::transport::ui::Asset;
use cluster::{Applied, Command, PathId, State};
use control::{ControlPlane, Freshness, SubmitError};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Semaphore, broadcast};
use tokio_util::sync::CancellationToken;
use wire::v2::EventBody;

/// So many notices wait for a slow reader; it misses the oldest then.
pub(crate) const NOTICES_WAITING_MAX: usize = 1024;
/// Threads that work on long bodies. What is read of one may take 30 times its bytes, so they are few; members have
/// few processors, so more would not be faster.
const LONG_WORK_THREADS: usize = 2;

/// Where Grafana is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grafana {
    /// `http://grafana.example:3000`
    pub url: String,
    /// Of a service account that may write annotations.
    pub token: Option<String>,
    /// By which CA it is known, where it is reached by `https`; those that the system trusts if absent.
    pub ca: Option<PathBuf>,
}

/// What a server says of itself, and its limits.
#[derive(Clone, Debug)]
pub struct Config {
    /// Ekiden's version.
    pub version: String,
    /// The cluster's name, as certificates have it.
    pub cluster: String,
    /// A longer body is refused with 413, bytes.
    pub body_bytes_max: usize,
    /// All bodies that are there at once may have so many bytes together; more are refused with 503.
    pub bodies_bytes_max: usize,
    /// A body that takes longer to arrive is refused with 408.
    pub body_timeout: Duration,
    /// From one sign of life on an event stream to the next; Marathon's is 10 s.
    pub heartbeat: Duration,
    /// Where events may be posted to, `host:port`, or a host alone for port 80: nowhere unless the operator says so.
    pub event_callbacks: Vec<String>,
    /// By which names the API may be called, and whose pages may change something.
    pub hosts: Hosts,
    /// The members' APIs speak TLS: their addresses are told with `https`.
    pub is_secure: bool,
    /// How many may read the stream of events at once.
    pub readers_max: ReadersMax,
    /// The log of this program, where its levels can be changed while it runs.
    pub logging: Option<Arc<dyn Logging>>,
    /// The web UI's files; none where it was not built into the program.
    pub ui: &'static [Asset],
    /// Where is written down what the cluster does not remember for ever: how deployments ended, and who changed what;
    /// nowhere if absent.
    pub archive: Option<PathBuf>,
    /// Where deployments are marked; nowhere if absent.
    pub grafana: Option<Grafana>,
    /// Where the first token is written; absent: nobody needs one as long as nobody has one.
    pub first_token: Option<PathBuf>,
    /// By which identity provider people log in; absent: by none.
    pub login: Option<Login>,
    /// When snapshots are written, and where; absent: only on request.
    pub backup: Option<Schedule>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: "ekiden".to_owned(),
            body_bytes_max: 1024 * 1024,
            bodies_bytes_max: 64 * 1024 * 1024,
            body_timeout: Duration::from_secs(10),
            heartbeat: Duration::from_secs(10),
            event_callbacks: Vec::new(),
            hosts: Hosts::default(),
            is_secure: false,
            readers_max: ReadersMax::beside(Limits::default().connections_max),
            logging: None,
            ui: &[],
            archive: None,
            grafana: None,
            first_token: None,
            login: None,
            backup: None,
        }
    }
}

/// The API over a control plane. A clone is a handle to the same one.
#[derive(Clone, Debug)]
pub struct Api {
    pub(crate) control: Scoped,
    pub(crate) config: Arc<Config>,
    pub(crate) metrics: HttpMetrics,
    pub(crate) shutdown: CancellationToken,
    pub(crate) definitions: Definitions,
    pub(crate) callbacks: Callbacks,
    pub(crate) told: Told,
    /// What readers of events are told beside the log: who else reads.
    pub(crate) notices: broadcast::Sender<Frame>,
    pub(crate) proxy: Proxy,
    pub(crate) bodies: Bodies,
    pub(crate) readers: Readers,
    /// Who waits for what others hold.
    pub(crate) waiting: Waiting,
    /// How deployments ended, on this member's disk.
    pub(crate) archive: Option<Archive>,
    /// Who changed what, on this member's disk.
    pub(crate) audit: Option<Audit>,
    /// The snapshots that this member writes by itself.
    pub(crate) backups: Option<Backups>,
    /// Looks up what images' names stand for.
    pub(crate) images: Images,
    /// Knows people who log in.
    pub(crate) provider: Option<Provider>,
    /// Long bodies are worked on by so many threads.
    pub(crate) long_work: Arc<Semaphore>,
    /// The same for those who may see a part of the cluster, by what they may see.
    pub(crate) parts: Arc<Mutex<BTreeMap<PathId, Self>>>,
}

impl Api {
    /// The API of this control plane. `shutdown` ends the streams of events.
    pub fn new(control: impl ControlPlane, config: Config, metrics: HttpMetrics, shutdown: CancellationToken) -> Self {
        let control = Scoped::new(control);
        Self {
            bodies: Bodies::new(config.bodies_bytes_max, config.body_timeout),
            readers: Readers::new(config.readers_max),
            waiting: Waiting::new(config.bodies_bytes_max),
            long_work: Arc::new(Semaphore::new(LONG_WORK_THREADS)),
            archive: config.archive.clone().map(Archive::new),
            audit: config.archive.clone().map(Audit::new),
            backups: config.backup.clone().and_then(|it| metrics.of_backups(it, &config.cluster)),
            images: Images::default(),
            provider: config.login.clone().map(Provider::new),
            proxy: Proxy::new(control.clone()),
            control,
            config: Arc::new(config),
            metrics,
            shutdown,
            definitions: Definitions::default(),
            callbacks: Callbacks::new(),
            told: Told::default(),
            notices: broadcast::channel(NOTICES_WAITING_MAX).0,
            parts: Arc::default(),
        }
    }
}

impl Api {
    /// A snapshot with all that was acknowledged before.
    pub(crate) async fn state(&self) -> Result<Arc<State>, Error> {
        Ok(self.control.view(Freshness::Linearizable).await?)
    }

    /// A snapshot of what this member has, at once.
    pub(crate) async fn recent(&self) -> Result<Arc<State>, Error> {
        Ok(self.control.view(Freshness::Local).await?)
    }

    /// The newest entry there is, where somebody was told of a later one: by another cluster, or by this one before it was
    /// restored. He would wait for it in silence.
    pub(crate) async fn newest_before(&self, told: Option<Position>) -> Option<u64> {
        let is_later = |newest: &u64| told.is_some_and(|it| it.index > *newest);
        self.recent().await.ok().map(|it| it.index()).filter(is_later)?;
        // This member may only be behind.
        self.state().await.ok().map(|it| it.index()).filter(is_later)
    }

    /// The address of a member's API, as clients call it.
    pub(crate) fn url_of(&self, member: &str) -> String {
        format!("{}://{member}", if self.config.is_secure { "https" } else { "http" })
    }

    /// Tells the readers of events what is not in the log. Returns what they are told.
    pub(crate) fn notify(&self, body: EventBody) -> Option<Frame> {
        let frame = Frame::new(self.control.now(), body)?;
        // Nobody may be reading.
        let _ = self.notices.send(frame.clone());
        Some(frame)
    }

    /// Proposes a change in the name of who asks, who should hold no state by then: what is held is copied where it is
    /// changed, and freed by whoever lets go of it last.
    pub(crate) async fn submit(&self, request: &Request, mut command: Command) -> Result<Applied, SubmitError> {
        self.images.look_up_in(&self.control, &mut command, &request.unpinned).await;
        self.control.submit(request.principal(), command).await
    }

    /// Where events come from.
    pub(crate) fn source(&self) -> Source {
        Source {
            control: self.control.clone(),
            told: self.told.clone(),
            notices: self.notices.clone(),
            shutdown: self.shutdown.clone(),
        }
    }
}
