//! The node's resources, reservations and profile.

use super::{ConfigError, bad};
use model::Resources;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;

/// The node's total resources, before subtracting [`ReserveArgs`].
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ResourceArgs {
    /// CPU cores. Defaults to all.
    pub cpus: Option<f64>,
    /// Memory in MiB. Defaults to all.
    pub mem: Option<u64>,
    /// Disk in MiB. Defaults to the free space.
    pub disk: Option<u64>,
}

/// Resources reserved for the OS, Docker and other processes on the host.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ReserveArgs {
    /// CPU cores. Defaults to 0.
    pub cpus: Option<f64>,
    /// Memory in MiB. Defaults to 10%, at most 1 GiB, or to 0 if [`ResourceArgs`] sets the total.
    pub mem: Option<u64>,
    /// Disk in MiB. Defaults to 10%, or to 0 if [`ResourceArgs`] sets the total.
    pub disk: Option<u64>,
}

impl ResourceArgs {
    /// Returns the resources available to instances.
    pub(super) fn check(&self, reserve: &ReserveArgs, data_dir: &Path) -> Result<Resources, ConfigError> {
        let all_cores = || std::thread::available_parallelism().map_or(1, std::num::NonZero::get) as u64 * 1000;
        let has = Resources {
            cpu_milli: cores("resources.cpus", self.cpus, 0.001)?.unwrap_or_else(all_cores),
            memory_bytes: self.mem.map_or_else(all_memory, mib),
            disk_bytes: self.disk.map_or_else(|| free_disk(data_dir), mib),
        };
        let tenth = |output: Option<u64>, all: u64| if output.is_some() { 0 } else { all / 10 };
        let own = Resources {
            cpu_milli: cores("reserve.cpus", reserve.cpus, 0.0)?.unwrap_or(0),
            memory_bytes: reserve.mem.map_or_else(|| tenth(self.mem, has.memory_bytes).min(1 << 30), mib),
            disk_bytes: reserve.disk.map_or_else(|| tenth(self.disk, has.disk_bytes), mib),
        };
        let left = has.minus(&own);
        if left.cpu_milli == 0 || left.memory_bytes == 0 {
            return Err(bad("reserve", "leaves no CPU or memory for instances".to_owned()));
        }
        Ok(left)
    }
}

fn mib(it: u64) -> u64 {
    it.saturating_mul(1 << 20)
}

/// Validates a core count and converts it to millicores.
fn cores(key: &'static str, output: Option<f64>, least: f64) -> Result<Option<u64>, ConfigError> {
    match output {
        Some(it) if !it.is_finite() || !(least..=4096.0).contains(&it) => {
            Err(bad(key, format!("{it} is outside the range {least} to 4096")))
        }
        output => Ok(output.map(|it| (it * 1000.0).round() as u64)),
    }
}

/// Reads a price with or without quotes.
pub(super) fn price<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a decimal number, such as 0.096")]
    enum Price {
        Text(String),
        Number(f64),
    }
    Ok(Some(match Price::deserialize(deserializer)? {
        Price::Text(text) => text,
        Price::Number(number) => number.to_string(),
    }))
}

/// Adds the profile and price to the attributes, so that constraints can use them.
pub(super) fn with_profile(
    mut attributes: BTreeMap<String, String>,
    profile: Option<String>,
    price_per_hour: Option<String>,
) -> Result<BTreeMap<String, String>, ConfigError> {
    if profile.as_ref().is_some_and(|it| it.trim().is_empty()) {
        return Err(bad("profile", "must not be empty: omit it or specify a machine type".to_owned()));
    }
    if let Some(price) = price_per_hour.as_ref().filter(|it| !is_decimal(it)) {
        return Err(bad("price_per_hour", format!("'{price}' must be a decimal number, such as \"0.096\"")));
    }
    for (key, value) in [("profile", profile), ("price_per_hour", price_per_hour)] {
        let Some(value) = value else { continue };
        if attributes.insert(key.to_owned(), value).is_some() {
            return Err(bad(key, "is also set in [attributes]".to_owned()));
        }
    }
    Ok(attributes)
}

/// Returns whether `text` is a plain decimal number with an optional fraction.
fn is_decimal(text: &str) -> bool {
    text.parse::<model::price::Money>().is_ok()
}

/// Returns the host's total memory in bytes.
fn all_memory() -> u64 {
    let info = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let total =
        info.lines().find_map(|it| it.strip_prefix("MemTotal:")?.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    total.unwrap_or(1 << 20).saturating_mul(1024)
}

/// Returns the free space under `data_dir`. Uses `df`, because the standard library has no such call.
fn free_disk(data_dir: &Path) -> u64 {
    let there = data_dir.ancestors().find(|it| it.exists()).unwrap_or(Path::new("/"));
    let output = std::process::Command::new("df").arg("-Pk").arg(there).output();
    let text = output.map(|it| String::from_utf8_lossy(&it.stdout).into_owned()).unwrap_or_default();
    let free = text.lines().nth(1).and_then(|it| it.split_whitespace().nth(3)?.parse::<u64>().ok());
    free.unwrap_or(0).saturating_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offered(text: &str) -> (u64, u64, u64) {
        let args: super::super::Args = toml::from_str(text).expect(text);
        let it = args.resources.check(&args.reserve, Path::new("/")).expect(text);
        (it.cpu_milli, it.memory_bytes >> 20, it.disk_bytes >> 20)
    }

    #[test]
    fn subtracts_reserved_resources() {
        let has = "[resources]\ncpus = 8\nmem = 16000\ndisk = 1000\n";
        assert_eq!(offered(has), (8_000, 16_000, 1_000), "explicit totals have no default reservation");
        assert_eq!(offered(&format!("{has}[reserve]\ncpus = 0.5\nmem = 2000\ndisk = 100")), (7_500, 14_000, 900));
        let all = all_memory();
        assert_eq!(offered("").1, (all - (all / 10).min(1 << 30)) >> 20);
        assert_eq!(offered("[reserve]\nmem = 0").1, all >> 20);
    }

    #[test]
    fn profile_and_price_become_attributes() {
        let text = |it: &str| Some(it.to_owned());
        let rack = BTreeMap::from([("rack".to_owned(), "a".to_owned())]);
        let all = with_profile(rack, text("memory"), text("0.096")).unwrap();
        let all: Vec<_> = all.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(all, [("price_per_hour", "0.096"), ("profile", "memory"), ("rack", "a")]);
        for (price, good) in [("1", true), ("0.5", true), ("1.", false), (".5", false), ("1e3", false), ("-1", false)] {
            assert_eq!(is_decimal(price), good, "{price}");
        }
    }
}
