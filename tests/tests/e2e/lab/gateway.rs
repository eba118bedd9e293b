//! Gateways on three hosts without Consul, used by real clients: `make gateway`.

mod availability;
mod consolidation;
mod hosts;
mod load;
mod protocols;
mod services;
mod upgrade;
