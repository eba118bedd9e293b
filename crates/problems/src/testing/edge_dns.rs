//! A scenario for the problem of the edges' DNS records.

use super::Recipe;
use crate::Kind;

pub(super) const RECIPES: &[Recipe] = &[(Kind::EdgeDnsFailing, |cluster| {
    cluster.seen.edge_dns_error = Some("Cloudflare responded with 403 Forbidden: Invalid access token".to_owned());
})];
