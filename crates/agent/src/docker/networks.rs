//! Creates the Docker networks that apps name.

use super::{Docker, Error, READ_DEADLINE, WRITE_DEADLINE};
use bollard::models::NetworkCreateRequest;
use bollard::query_parameters::InspectNetworkOptions;
use std::collections::HashMap;

/// The label on networks that Ekiden created. They outlive their last instance, because other containers may have
/// joined.
pub const LABEL_NETWORK: &str = "ekiden.network";

impl Docker {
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
            driver: Some("bridge".to_owned()),
            labels: Some(HashMap::from([(LABEL_NETWORK.to_owned(), "made".to_owned())])),
            ..NetworkCreateRequest::default()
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
