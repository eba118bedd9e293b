//! A scenario for each kind of problem, behind the `testing` feature.

mod apps;
mod data;
mod edge_dns;
mod nodes;
mod notifications;
mod operations;
mod outcomes;
mod routes;
mod scenario;
mod servers;
mod store_backups;

pub use scenario::Scenario;

use crate::Kind;

/// A kind, and the change to [`Scenario::healthy`] that raises it.
type Recipe = (Kind, fn(&mut Scenario));

/// Returns a cluster that has a problem of this kind, possibly as an effect and among others.
///
/// # Panics
/// Panics if the kind has no scenario.
pub fn scenario(kind: Kind) -> Scenario {
    let mut recipes: Vec<Recipe> = Vec::new();
    recipes.extend([apps::RECIPES, data::RECIPES, nodes::RECIPES, routes::RECIPES, servers::RECIPES].concat());
    // Each module of checks has its recipes in a module of the same name.
    recipes.extend(edge_dns::RECIPES);
    recipes.extend(operations::RECIPES);
    recipes.extend(outcomes::RECIPES);
    recipes.extend(notifications::RECIPES);
    recipes.extend(store_backups::RECIPES);
    let recipe = recipes.iter().find(|recipe| recipe.0 == kind);
    let mut scenario = Scenario::healthy();
    recipe.unwrap_or_else(|| panic!("{} has no scenario", kind.code())).1(&mut scenario);
    scenario
}
