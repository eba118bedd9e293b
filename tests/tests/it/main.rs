//! Tests that need no containers, in one binary so that the workspace is linked once.

mod corpus;
mod placement;
mod setup;
mod simulation;
mod tidy;
