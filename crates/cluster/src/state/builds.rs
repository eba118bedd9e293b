//! The rules for image builds on a node.

use crate::State;
use crate::state::format_version::NODE_BUILDS;
use model::{AppSpec, LOCAL_REGISTRY, RunSpec, registry_of};
use std::collections::BTreeSet;

impl State {
    /// Returns whether every server and agent can take part in a build.
    pub fn can_build(&self) -> bool {
        self.supports(NODE_BUILDS) && self.nodes().all(|node| node.is_lost() || node.description.builds_images())
    }

    /// Returns why a job may not run a build that reads these images. The run policies judge it as an app that runs
    /// each of them as root, because a Dockerfile chooses its own user.
    pub fn build_refusal(&self, job: &AppSpec, images: &BTreeSet<String>) -> Option<String> {
        if !job.is_build_job() {
            return Some(format!("{} is not the job of a build", job.id));
        }
        if !self.can_build() {
            return Some("not all servers and agents are upgraded yet".to_owned());
        }
        if let Some(image) = images.iter().find(|image| registry_of(image) == LOCAL_REGISTRY) {
            return Some(format!("a build on a node cannot read {image}, which is in no registry"));
        }
        self.run_policies_over(&job.id).find_map(|(path, policy)| {
            let violation = |image: &String| {
                let mut run = RunSpec { image: image.clone(), ..RunSpec::clone(&job.run) };
                run.digests.clear();
                policy.violations(&run).pop().map(|(_, message)| message)
            };
            let as_root = policy.no_root.then(|| "its commands may run as root".to_owned());
            let reason = as_root.or_else(|| images.iter().find_map(violation))?;
            Some(format!("the run policy of {path} forbids the build: {reason}"))
        })
    }
}
