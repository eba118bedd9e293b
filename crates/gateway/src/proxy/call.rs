//! What a request asks of an app, how it can fail, and how gateways tell each other both.

use super::http1::Malformed;
use http::{HeaderValue, StatusCode};
use model::AppId;

/// A port of an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Port {
    /// The declared port with this index.
    Declared(usize),
    /// This port of the container, which the app does not declare.
    Number(u16),
}

/// The source of a request or connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// A client of a route.
    Public,
    /// A client of a service address: an app, or else a process on a node.
    Service(Option<AppId>),
}

/// This gateway's part in a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hop {
    /// It accepted the client, and may use any node.
    First,
    /// Another gateway sent the call, so only local instances count.
    Second {
        /// That gateway has no alternative, so draining and ejected instances may take the call.
        is_last_resort: bool,
    },
}

/// A request or connection that needs an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Call {
    pub(crate) port: Port,
    pub(crate) caller: Caller,
    /// The key of the instance to use if it is available.
    pub(crate) prefer: Option<u64>,
    pub(crate) hop: Hop,
    /// It is a plain TCP stream.
    pub(crate) is_tcp: bool,
    /// It checks the health of an app that can sleep, and so neither wakes the app nor keeps it awake.
    pub(crate) is_probe: bool,
}

/// Why a call got no response from an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// No instance was available.
    NoInstance,
    /// The request could not be sent.
    Unreachable,
    /// The app's port accepted a connection, but the TLS handshake failed.
    Handshake,
    /// The caller may not call the app.
    Denied,
    /// An HTTP/2 connection rejected the request without processing it.
    Unprocessed,
    /// A reused connection closed after the request was sent.
    Stale,
    /// The connection failed after the request was sent.
    Broken,
    /// The app responded with HTTP/1, but the head is invalid.
    Malformed(Malformed),
    /// Nothing was transferred for the idle timeout.
    Timeout,
    /// The client did not send the complete body.
    ClientBody,
    /// The app is asleep or waking.
    NotAwake(NotAwake),
}

/// Why a call to a sleeping app is not held, or no longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotAwake {
    Probe,
    QueueFull,
    NoLeader,
    NoCapacity,
    Failing,
    TimedOut,
}

/// What the second gateway reports besides an app's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Report {
    /// The instance with this key responded instead of the preferred one.
    ServedBy(u64),
    /// No instance responded.
    Failed(Failure),
}

impl Call {
    /// Encodes the call for the gateway of the instance with the key `instance`.
    pub(crate) fn encode(&self, app: &AppId, instance: u64, is_last_resort: bool) -> HeaderValue {
        let (kind, port) = match self.port {
            Port::Declared(index) => ("index", index),
            Port::Number(number) => ("number", number.into()),
        };
        let caller = match &self.caller {
            Caller::Public => "public",
            Caller::Service(None) => "node",
            Caller::Service(Some(app)) => app.as_str(),
        };
        let protocol = if self.is_tcp { "tcp" } else { "http" };
        let text = format!("{app} {kind} {port} {caller} {instance:x} {protocol} {is_last_resort}");
        HeaderValue::try_from(text).expect("app IDs are printable ASCII")
    }

    /// Decodes a call and its app. Further fields, which later versions may add, are ignored.
    pub(crate) fn decode(value: &HeaderValue) -> Option<(&str, Self)> {
        let mut fields = value.to_str().ok()?.split(' ');
        let app = fields.next()?;
        let port = match (fields.next()?, fields.next()?) {
            ("index", index) => Port::Declared(index.parse().ok()?),
            ("number", number) => Port::Number(number.parse().ok()?),
            _ => return None,
        };
        let caller = match fields.next()? {
            "public" => Caller::Public,
            "node" => Caller::Service(None),
            app => Caller::Service(Some(AppId::parse(app).ok()?)),
        };
        let prefer = Some(u64::from_str_radix(fields.next()?, 16).ok()?);
        let is_tcp = fields.next()? == "tcp";
        let hop = Hop::Second { is_last_resort: fields.next()?.parse().ok()? };
        Some((app, Self { port, caller, prefer, hop, is_tcp, is_probe: false }))
    }
}

impl Failure {
    /// Returns whether the app is known not to have received the request.
    pub(crate) const fn is_unsent(self) -> bool {
        matches!(
            self,
            Self::NoInstance
                | Self::Unreachable
                | Self::Handshake
                | Self::Denied
                | Self::Unprocessed
                | Self::NotAwake(_)
        )
    }

    /// Returns whether the instance is to blame, and not a gateway, a drain or the client.
    pub(crate) const fn is_fault_of_instance(self) -> bool {
        matches!(self, Self::Unreachable | Self::Stale | Self::Broken | Self::Malformed(_) | Self::Timeout)
    }

    /// Returns the status and the explanation for the client.
    pub(crate) const fn describe(self) -> (StatusCode, &'static str) {
        match self {
            Self::NoInstance => (StatusCode::SERVICE_UNAVAILABLE, "the app has no healthy instance"),
            Self::Unprocessed => (StatusCode::SERVICE_UNAVAILABLE, "the app is not accepting requests"),
            Self::Unreachable => {
                (StatusCode::BAD_GATEWAY, "cannot connect to the app; check that it listens on its port")
            }
            Self::Handshake => (
                StatusCode::BAD_GATEWAY,
                "the TLS handshake with the app failed; check that its port serves HTTPS with TLS 1.2 or 1.3, or \
                 remove `appProtocol: https`",
            ),
            Self::Denied => (StatusCode::FORBIDDEN, "the app is isolated from the caller"),
            Self::Stale | Self::Broken => (
                StatusCode::BAD_GATEWAY,
                "the connection to the app ended without a valid response; check its logs, and set \
                 `appProtocol: https` if its port serves HTTPS",
            ),
            Self::Malformed(cause) => (StatusCode::BAD_GATEWAY, cause.describe_response()),
            Self::NotAwake(reason) => (StatusCode::SERVICE_UNAVAILABLE, reason.describe()),
            Self::Timeout => (StatusCode::GATEWAY_TIMEOUT, "the app did not respond in time"),
            Self::ClientBody => (StatusCode::BAD_REQUEST, "the request body is incomplete or malformed"),
        }
    }
}

impl NotAwake {
    const fn describe(self) -> &'static str {
        match self {
            Self::Probe => "the app is sleeping, and health checks do not wake it",
            Self::QueueFull => "the app is waking, and too many requests are waiting for it",
            Self::NoLeader => "the app cannot wake, because the gateway cannot reach the cluster's leader",
            Self::NoCapacity => {
                "the app cannot wake, because no node has capacity for it or a dependency; see `ekiden explain`"
            }
            Self::Failing => "the app cannot wake, because it or a dependency fails to start; see `ekiden explain`",
            Self::TimedOut => "the app did not wake in time; see `ekiden explain`",
        }
    }
}

impl Report {
    pub(crate) fn encode(self) -> HeaderValue {
        HeaderValue::from_static(match self {
            Self::ServedBy(key) => return key.into(),
            Self::Failed(Failure::NoInstance | Failure::Unprocessed | Failure::NotAwake(_)) => "no-instance",
            Self::Failed(Failure::Unreachable) => "unreachable",
            Self::Failed(Failure::Handshake) => "handshake",
            Self::Failed(Failure::Denied) => "denied",
            Self::Failed(Failure::Malformed(Malformed::Length)) => "bad-length",
            Self::Failed(Failure::Malformed(Malformed::Coding)) => "bad-coding",
            Self::Failed(Failure::Malformed(Malformed::Http10Coding)) => "http10-coding",
            Self::Failed(Failure::Malformed(Malformed::TooLarge)) => "large-head",
            Self::Failed(Failure::Malformed(_)) => "bad-head",
            Self::Failed(Failure::Stale | Failure::Broken | Failure::Timeout | Failure::ClientBody) => "broken",
        })
    }

    /// Decodes a report. An unknown one counts as a failure after which the app may have processed the request.
    pub(crate) fn decode(value: &HeaderValue) -> Self {
        match value.to_str().unwrap_or_default() {
            "no-instance" => Self::Failed(Failure::NoInstance),
            "unreachable" => Self::Failed(Failure::Unreachable),
            "handshake" => Self::Failed(Failure::Handshake),
            "denied" => Self::Failed(Failure::Denied),
            "bad-length" => Self::Failed(Failure::Malformed(Malformed::Length)),
            "bad-coding" => Self::Failed(Failure::Malformed(Malformed::Coding)),
            "http10-coding" => Self::Failed(Failure::Malformed(Malformed::Http10Coding)),
            "large-head" => Self::Failed(Failure::Malformed(Malformed::TooLarge)),
            "bad-head" => Self::Failed(Failure::Malformed(Malformed::Header)),
            other => other.parse().map_or(Self::Failed(Failure::Broken), Self::ServedBy),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_survive_encoding() {
        let app = AppId::parse("/pay/db").unwrap();
        for (port, caller, is_tcp) in [
            (Port::Declared(1), Caller::Public, false),
            (Port::Number(5432), Caller::Service(None), true),
            (Port::Declared(0), Caller::Service(AppId::parse("/public").ok()), false),
        ] {
            let call = Call {
                port,
                caller,
                prefer: Some(u64::MAX),
                hop: Hop::Second { is_last_resort: is_tcp },
                is_tcp,
                is_probe: false,
            };
            assert_eq!(Call::decode(&call.encode(&app, u64::MAX, is_tcp)), Some(("/pay/db", call)));
        }
        for text in ["", "/a index 0 public 1 http", "/a number 70000 node 1 tcp true"] {
            assert_eq!(Call::decode(&HeaderValue::from_static(text)), None, "{text}");
        }
    }

    #[test]
    fn reports_never_turn_a_sent_request_into_an_unsent_one() {
        use Failure::{Broken, ClientBody, Denied, Handshake, NoInstance, Stale, Timeout, Unprocessed, Unreachable};
        for failure in [NoInstance, Unreachable, Handshake, Denied, Unprocessed, Stale, Broken, Timeout, ClientBody] {
            let Report::Failed(decoded) = Report::decode(&Report::Failed(failure).encode()) else { panic!() };
            assert_eq!(decoded.is_unsent(), failure.is_unsent(), "{failure:?}");
        }
        assert_eq!(Report::decode(&Report::ServedBy(7).encode()), Report::ServedBy(7));
        assert_eq!(Report::decode(&HeaderValue::from_static("new")), Report::Failed(Broken));
    }
}
