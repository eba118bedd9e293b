//! Decides which certificates the routes need, and when to obtain, renew and delete them.
//!
//! Certificates are valid by the wall clock, so this module takes wall-clock time instead of cluster time.

mod needs;
mod schedule;
mod status;

pub use needs::{Inputs, Need, Needs, Obstacle, needs};
pub use schedule::{CertificatePlan, ORDERS_MAX, failure, plan, renewal_in_window, served};
pub use status::{CertificateReport, CertificateStatus, reports};
