//! The settings of image garbage collection.

use super::{ConfigError, DockerArgs, bad};
use std::time::Duration;

/// One week.
const DEFAULT_MAX_AGE_HOURS: u64 = 168;

/// Ten years.
const MAX_AGE_HOURS_MAX: u64 = 87_600;

/// By default, removal starts this many percentage points before the node stops accepting instances.
const HEADROOM_PERCENT: u8 = 10;

/// When an agent removes unused images.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImageGcConfig {
    /// Whether it removes any.
    pub enabled: bool,
    /// How long an unused image is kept. `None` keeps it until the disk fills.
    pub max_age: Option<Duration>,
    /// The disk usage at which removal starts, regardless of age; 100 disables that.
    pub disk_percent: u8,
}

impl DockerArgs {
    pub(super) fn check_image_gc(&self, disk_max_percent: u8) -> Result<ImageGcConfig, ConfigError> {
        let hours = self.image_max_age_hours.unwrap_or(DEFAULT_MAX_AGE_HOURS);
        if hours > MAX_AGE_HOURS_MAX {
            return Err(bad("docker.image_max_age_hours", format!("must be from 0 to {MAX_AGE_HOURS_MAX}")));
        }
        let disk_percent = self.image_gc_percent.unwrap_or(disk_max_percent.saturating_sub(HEADROOM_PERCENT).max(1));
        if !(1..=100).contains(&disk_percent) {
            return Err(bad("docker.image_gc_percent", "must be from 1 to 100"));
        }
        let max_age = (hours > 0).then(|| Duration::from_hours(hours));
        Ok(ImageGcConfig { enabled: self.image_gc.unwrap_or(true), max_age, disk_percent })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fills_in_defaults_and_rejects_values_out_of_range() {
        let check = |text| toml::from_str::<DockerArgs>(text).unwrap().check_image_gc(85).map_err(|it| it.to_string());
        let default = ImageGcConfig { enabled: true, max_age: Some(Duration::from_hours(168)), disk_percent: 75 };
        assert_eq!(check(""), Ok(default));
        assert_eq!(check("image_gc = false"), Ok(ImageGcConfig { enabled: false, ..default }));
        assert_eq!(check("image_max_age_hours = 0"), Ok(ImageGcConfig { max_age: None, ..default }));
        for text in ["image_gc_percent = 0", "image_gc_percent = 101", "image_max_age_hours = 9999999999999999"] {
            assert!(check(text).unwrap_err().starts_with("docker.image_"), "{text}");
        }
    }
}
