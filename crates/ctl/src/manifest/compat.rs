//! `--compat`, for scripts and CLIs that expect the app files of an earlier release.

use appfile::Version;
use clap::{Args, ValueEnum};

/// The option of the commands that write app files.
#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct Compat {
    /// Follow the conventions of this release; 0.3 has no `version` key, and names an app instead of a project
    #[arg(long, value_enum, value_name = "RELEASE", env = "EKIDEN_COMPAT", hide_env_values = true)]
    compat: Option<Release>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Release {
    #[value(name = "0.3", alias = "0.3.0")]
    V0_3,
    #[value(name = "0.4", alias = "0.4.0")]
    V0_4,
}

impl Compat {
    pub(crate) const fn is_0_3(self) -> bool {
        matches!(self.compat, Some(Release::V0_3))
    }

    /// Returns the version of the app files to write.
    pub(crate) const fn file_version(self) -> Version {
        if self.is_0_3() { Version::V1 } else { Version::V2 }
    }
}
