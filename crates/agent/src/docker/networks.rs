//! Creates the Docker networks that apps name, and copies the default bridge's settings to new networks.

use super::{Docker, Error, READ_DEADLINE, WRITE_DEADLINE};
use bollard::models::{NetworkCreateRequest, NetworkInspect};
use bollard::query_parameters::InspectNetworkOptions;
use std::collections::HashMap;

/// The label on networks that Ekiden created. They outlive their last instance, because other containers may have
/// joined.
pub const LABEL_NETWORK: &str = "ekiden.network";

/// The options that the daemon's `mtu` and `ip` set only on the default bridge, each with its value without them.
const INHERITED_OPTIONS: [(&str, &str); 2] =
    [("com.docker.network.driver.mtu", "1500"), ("com.docker.network.bridge.host_binding_ipv4", "0.0.0.0")];

/// The API version of Docker 27, the first that picks IPv6 subnets and filters IPv6 traffic by default.
const AUTOMATIC_IPV6: (usize, usize) = (1, 46);

impl Docker {
    /// Returns a request for a bridge network with the settings of the default bridge.
    pub(super) async fn bridge_template(&self) -> Result<NetworkCreateRequest, Error> {
        let options = None::<InspectNetworkOptions>;
        let default =
            match self.call("inspect-network", READ_DEADLINE, |it| it.inspect_network("bridge", options)).await {
                Err(Error::Refused { status: 404, .. }) => NetworkInspect::default(),
                found => found?,
            };
        Ok(template(default, self.inner.api_version.supports(AUTOMATIC_IPV6)))
    }

    /// Returns the MTU of the default bridge, if Docker responds.
    pub(crate) async fn bridge_mtu(&self) -> Option<u32> {
        let (key, default) = INHERITED_OPTIONS[0];
        let options = self.bridge_template().await.ok()?.options.unwrap_or_default();
        options.get(key).map_or(default, String::as_str).parse().ok()
    }

    /// Ensures that a network exists. Concurrent starts create it only once.
    pub(super) async fn ensure_network(&self, name: &str) -> Result<(), Error> {
        let _turn = self.inner.networks.lock().await;
        let options = None::<InspectNetworkOptions>;
        match self.call("inspect-network", READ_DEADLINE, |it| it.inspect_network(name, options)).await {
            Ok(_) => return Ok(()),
            Err(Error::Refused { status: 404, .. }) => {}
            Err(error) => return Err(error),
        }
        let request = NetworkCreateRequest {
            name: name.to_owned(),
            labels: Some(HashMap::from([(LABEL_NETWORK.to_owned(), "made".to_owned())])),
            ..self.bridge_template().await?
        };
        match self.call("create-network", WRITE_DEADLINE, |it| it.create_network(request)).await {
            Ok(_) => tracing::info!(network = name, "created Docker network"),
            Err(Error::Refused { status, message }) => {
                return Err(Error::Refused { status, message: format!("cannot create network {name}: {message}") });
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

fn template(default: NetworkInspect, has_automatic_ipv6: bool) -> NetworkCreateRequest {
    let mut options = default.options.unwrap_or_default();
    // Copying a default value would override the daemon's `default-network-opts`.
    options.retain(|key, value| INHERITED_OPTIONS.iter().any(|(name, unset)| key == name && value != unset));
    NetworkCreateRequest {
        driver: Some("bridge".to_owned()),
        enable_ipv6: default.enable_ipv6.filter(|is_enabled| *is_enabled && has_automatic_ipv6),
        options: Some(options),
        ..NetworkCreateRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn new_networks_inherit_what_the_operator_changed() {
        let [(mtu, _), (ip, _)] = INHERITED_OPTIONS;
        let inherit = |mtu_value: &str, ip_value: &str, has_automatic_ipv6| {
            let options = json!({ mtu: mtu_value, ip: ip_value, "com.docker.network.bridge.name": "docker0" });
            let default = serde_json::from_value(json!({ "EnableIPv6": true, "Options": options })).unwrap();
            let request = template(default, has_automatic_ipv6);
            (json!(request.options), request.enable_ipv6)
        };
        assert_eq!(inherit("1400", "127.0.0.1", true), (json!({ mtu: "1400", ip: "127.0.0.1" }), Some(true)));
        assert_eq!(inherit("1500", "0.0.0.0", false), (json!({}), None));
    }
}
