//! Describes the benchmark host.

use crate::process::first_output_line;
use std::fmt::Write as _;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Instant;

/// Returns the hardware section of `docs/reference/benchmarks.md`. `disk` holds the data directories.
pub(crate) fn hardware(disk: &Path) -> String {
    let mut text = "## Hardware\n\n| Component | Value |\n|---|---|\n".to_owned();
    for (what, here) in describe(disk) {
        let _ = writeln!(text, "| {what} | {here} |");
    }
    text
}

/// Returns today's date in UTC.
pub(crate) fn date() -> Option<String> {
    first_output_line(&["date", "-u", "+%Y-%m-%d"])
}

/// Returns the load average, since other work on the host affects the results.
pub(crate) fn load_average() -> Option<String> {
    let load = std::fs::read_to_string("/proc/loadavg").ok()?;
    load.split(' ').next().map(str::to_owned)
}

fn describe(disk: &Path) -> Vec<(&'static str, String)> {
    let unknown = || "unknown".to_owned();
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let field = |text: &str, name: &str| {
        let line = text.lines().find(|it| it.starts_with(name))?;
        Some(line.split_once([':', '='])?.1.trim().trim_matches('"').to_owned())
    };
    let memory = field(&read("/proc/meminfo"), "MemTotal")
        .and_then(|it| it.trim_end_matches(" kB").parse::<f64>().ok())
        .map_or_else(unknown, |kib| format!("{:.1} GiB", kib / f64::from(1 << 20)));
    let path = disk.to_string_lossy();
    vec![
        ("processor", field(&read("/proc/cpuinfo"), "model name").unwrap_or_else(unknown)),
        ("cores", std::thread::available_parallelism().map_or_else(|_| unknown(), |it| it.to_string())),
        ("memory", memory),
        ("system", field(&read("/etc/os-release"), "PRETTY_NAME").unwrap_or_else(unknown)),
        ("kernel", read("/proc/sys/kernel/osrelease").trim().to_owned()),
        ("file system", first_output_line(&["findmnt", "-no", "FSTYPE", "-T", &path]).unwrap_or_else(unknown)),
        ("`fdatasync` of 4 KiB, median", fsync_latency(disk).unwrap_or_else(|_| unknown())),
        (
            "Docker version",
            first_output_line(&["docker", "version", "--format", "{{.Server.Version}}"]).unwrap_or_else(unknown),
        ),
        ("etcd", first_output_line(&["etcd", "--version"]).unwrap_or_else(unknown).replace("etcd Version: ", "")),
    ]
}

/// Measures the median time to overwrite and sync one block.
fn fsync_latency(disk: &Path) -> std::io::Result<String> {
    let path = disk.join("sync");
    let file = File::create(&path)?;
    let mut times = Vec::new();
    for n in 0..200_u8 {
        let start = Instant::now();
        file.write_all_at(&[n; 4096], 0)?;
        file.sync_data()?;
        times.push(start.elapsed().as_secs_f64() * 1e6);
    }
    std::fs::remove_file(path)?;
    Ok(format!("{:.0} µs", crate::load::median(times)))
}
