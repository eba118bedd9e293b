//! Reads a container's counters from cgroup v1 or v2 and from its network namespace.
//!
//! The files are located through the container's main process and the cgroup mounts. Unavailable counters are reported
//! once and never estimated. A read takes tens of microseconds.

use model::protocol::Usage;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The read limit for a cgroup file.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// cgroup v1 reports "no limit" as a value at least this large.
const UNLIMITED_BYTES: u64 = 1 << 62;

/// The host's cgroup mounts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Hierarchies {
    /// The v1 hierarchies, by controller.
    by_controller: BTreeMap<String, Mount>,
    /// The v2 hierarchy.
    unified: Option<Mount>,
}

/// A mounted hierarchy, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Mount {
    /// The cgroup that is mounted at `point`.
    root: String,
    point: PathBuf,
}

impl Mount {
    /// Returns a cgroup's directory.
    fn dir(&self, group: &str) -> Option<PathBuf> {
        let below = group.strip_prefix(self.root.trim_end_matches('/'))?;
        Some(self.point.join(below.trim_start_matches('/')))
    }
}

impl Hierarchies {
    /// Reads this host's mounts.
    pub(super) fn of_host() -> io::Result<Self> {
        Ok(Self::parse(&fs::read_to_string("/proc/self/mountinfo")?))
    }

    /// proc(5): `id parent device root point options ... - type source options`.
    fn parse(mounts: &str) -> Self {
        let mut found = Self::default();
        for line in mounts.lines() {
            let Some((before, after)) = line.split_once(" - ") else { continue };
            let before: Vec<&str> = before.split(' ').collect();
            let after: Vec<&str> = after.split(' ').collect();
            let (&[_, _, _, root, point, ..], &[kind, _, options, ..]) = (&before[..], &after[..]) else { continue };
            let mount = Mount { root: root.to_owned(), point: point.into() };
            match kind {
                "cgroup" => {
                    let names = options.split(',').map(|it| (it.to_owned(), mount.clone()));
                    found.by_controller.extend(names);
                }
                "cgroup2" => found.unified = Some(mount),
                _ => {}
            }
        }
        found
    }
}

/// The counter files of one container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Container {
    cpu: Cpu,
    /// The v2 pressure stall file, which hybrid layouts also have.
    pressure: Option<PathBuf>,
    memory: Option<Memory>,
    disk: Option<PathBuf>,
    network: Option<PathBuf>,
}

/// The file with the CPU time.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Cpu {
    /// `cpuacct.usage`, nanoseconds.
    V1(PathBuf),
    /// `usage_usec` in `cpu.stat`.
    V2(PathBuf),
}

/// The memory controller's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Memory {
    V1(PathBuf),
    V2(PathBuf),
}

/// A container's cumulative usage and its memory limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Reading {
    pub(super) used: Usage<Option<u64>>,
    pub(super) memory_limit_bytes: Option<u64>,
}

impl Container {
    /// Locates a container's files. Also returns the reason for each unavailable counter.
    ///
    /// # Errors
    /// Fails if the container is gone or has no CPU accounting.
    pub(super) fn find(id: &str, pid: i32, hierarchies: &Hierarchies) -> io::Result<(Self, Vec<String>)> {
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
        let network = network_of(pid)?;
        let (mut found, mut missing) = Self::in_groups(&groups, id, hierarchies)?;
        match network {
            Some(path) => found.network = Some(path),
            None => missing.push("network: the container uses the host network".to_owned()),
        }
        Ok((found, missing))
    }

    fn in_groups(groups: &str, id: &str, hierarchies: &Hierarchies) -> io::Result<(Self, Vec<String>)> {
        // A line is `number:controllers:group`, or `0::group` for v2.
        let group = |controller: &str| {
            let mut lines = groups.lines().filter_map(|it| it.split_once(':')?.1.split_once(':'));
            let (_, group) = lines.find(|it| it.0.split(',').any(|it| it == controller))?;
            Some(container_root(group, id))
        };
        let v1 = |controller: &str, name: &str| {
            let dir = hierarchies.by_controller.get(controller)?.dir(group(controller)?)?;
            dir.join(name).exists().then_some(dir)
        };
        let v2 = hierarchies.unified.as_ref().and_then(|it| it.dir(group("")?));
        let in_v2 = |name: &str| v2.as_ref().map(|it| it.join(name)).filter(|it| it.exists());

        let mut missing = Vec::new();
        let mut output = |what: &str, is_there: bool| {
            if !is_there {
                missing.push(what.to_owned());
            }
        };
        let cpu = match v1("cpuacct", "cpuacct.usage") {
            Some(dir) => Some(Cpu::V1(dir.join("cpuacct.usage"))),
            None => in_v2("cpu.stat").map(Cpu::V2),
        };
        let cpu = cpu.ok_or_else(|| io::Error::other("no cgroup accounts for its CPU time"))?;
        let memory = match v1("memory", "memory.usage_in_bytes") {
            Some(dir) => Some(Memory::V1(dir)),
            None => in_v2("memory.current").and(v2.clone()).map(Memory::V2),
        };
        output("memory: the kernel's `memory` cgroup controller is disabled", memory.is_some());
        let pressure = in_v2("cpu.pressure").filter(|it| read(it).is_ok());
        output("waiting: the kernel's pressure stall information is disabled", pressure.is_some());
        let disk = in_v2("io.stat");
        output("disk: I/O accounting requires cgroup v2", disk.is_some());
        Ok((Self { cpu, pressure, memory, disk, network: None }, missing))
    }

    /// Disables the network counters, because another container reports them.
    pub(super) fn share_network(&mut self) {
        self.network = None;
    }

    /// Reads the counters.
    ///
    /// # Errors
    /// Fails if the container is gone.
    pub(super) fn read(&self) -> io::Result<Reading> {
        let cpu_micro = match &self.cpu {
            Cpu::V1(path) => number(&read(path)?).map(|ns| ns / 1_000),
            Cpu::V2(path) => field(&read(path)?, "usage_usec"),
        };
        let (memory_bytes, oom_kills, memory_limit_bytes) = self.memory.as_ref().map(Memory::read).unwrap_or_default();
        let text = |path: &Option<PathBuf>| read(path.as_deref()?).ok();
        let disk = text(&self.disk).map(|it| disks(&it));
        let network = text(&self.network).and_then(|it| interfaces(&it));
        let used = Usage {
            cpu_micro,
            waiting_micro: text(&self.pressure).and_then(|it| stalled(&it)),
            memory_bytes,
            oom_kills,
            received_bytes: network.map(|it| it.0),
            sent_bytes: network.map(|it| it.1),
            read_bytes: disk.map(|it| it.0),
            written_bytes: disk.map(|it| it.1),
        };
        Ok(Reading { used, memory_limit_bytes })
    }
}

impl Memory {
    /// Returns the working set, the OOM kill count and the limit.
    fn read(&self) -> (Option<u64>, Option<u64>, Option<u64>) {
        let (dir, [all, limit, events], cache) = match self {
            Self::V1(dir) => (
                dir,
                ["memory.usage_in_bytes", "memory.limit_in_bytes", "memory.oom_control"],
                ["total_inactive_file", "total_active_file", "total_mapped_file"],
            ),
            Self::V2(dir) => (
                dir,
                ["memory.current", "memory.max", "memory.events"],
                ["inactive_file", "active_file", "file_mapped"],
            ),
        };
        let text = |name: &str| read(&dir.join(name)).ok();
        let used = || Some(number(&text(all)?)?.saturating_sub(reclaimable(&text("memory.stat")?, cache)?));
        let limit = text(limit).and_then(|it| number(&it)).filter(|it| *it < UNLIMITED_BYTES);
        (used(), text(events).and_then(|it| field(&it, "oom_kill")), limit)
    }
}

/// Returns the page cache that is idle or that no process has mapped. Docker and Kubernetes subtract only the idle
/// part, so an app that rereads its files appears to need whatever limit it has.
fn reclaimable(stat: &str, names: [&str; 3]) -> Option<u64> {
    let [inactive, active, mapped] = names.map(|name| field(stat, name));
    let unmapped = inactive?.saturating_add(active.unwrap_or_default()).saturating_sub(mapped.unwrap_or_default());
    Some(unmapped.max(inactive?))
}

/// Returns the container's top-level cgroup. An init system in it may have moved the main process to a child.
fn container_root<'a>(group: &'a str, id: &str) -> &'a str {
    let Some(at) = group.find(id) else { return group };
    let end = group[at..].find('/').map_or(group.len(), |it| at + it);
    &group[..end]
}

/// Returns the path of a process's network counters, or `None` if it uses the host network.
fn network_of(pid: i32) -> io::Result<Option<PathBuf>> {
    // The file has one inode for each namespace. Unlike `/proc/PID/ns/net`, it is visible without root.
    let path = PathBuf::from(format!("/proc/{pid}/net/dev"));
    let has_own_network = fs::metadata(&path)?.ino() != fs::metadata("/proc/self/net/dev")?.ino();
    Ok(has_own_network.then_some(path))
}

fn read(path: &Path) -> io::Result<String> {
    let mut text = String::with_capacity(4096);
    File::open(path)?.take(FILE_BYTES_MAX).read_to_string(&mut text)?;
    Ok(text)
}

fn number(text: &str) -> Option<u64> {
    text.trim_end().parse().ok()
}

/// Parses the value from a `name value` line.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

/// Parses the total, in microseconds, from `some avg10=0.00 avg60=0.00 avg300=0.00 total=10669`.
fn stalled(text: &str) -> Option<u64> {
    text.lines().find(|it| it.starts_with("some "))?.rsplit_once("total=")?.1.parse().ok()
}

/// Sums the bytes read and written from lines such as `8:0 rbytes=4096 wbytes=0 rios=1 …`. Skips stacked devices such
/// as LVM volumes, which are counted on the underlying disks.
fn disks(text: &str) -> (u64, u64) {
    let mut sum = (0, 0);
    for line in text.lines() {
        let Some((device, counters)) = line.split_once(' ') else { continue };
        let stands_on = fs::read_dir(format!("/sys/dev/block/{device}/slaves"));
        if stands_on.is_ok_and(|mut it| it.next().is_some()) {
            continue;
        }
        let counter = |name: &str| counters.split(' ').find_map(|it| it.strip_prefix(name)?.parse::<u64>().ok());
        sum.0 += counter("rbytes=").unwrap_or(0);
        sum.1 += counter("wbytes=").unwrap_or(0);
    }
    sum
}

/// Sums the bytes received and sent on all interfaces except loopback. Each line has eight receive and eight transmit
/// counters, bytes first.
fn interfaces(text: &str) -> Option<(u64, u64)> {
    let mut sum = None;
    for line in text.lines() {
        let Some((name, counters)) = line.split_once(':') else { continue };
        if name.trim() == "lo" {
            sum.get_or_insert((0, 0));
            continue;
        }
        let counters: Vec<u64> = counters.split_ascii_whitespace().map_while(|it| it.parse().ok()).collect();
        let (received, sent) = sum.get_or_insert((0, 0));
        *received += counters.first()?;
        *sent += counters.get(8)?;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "bb448ba9899dcd40e51fcb51a08bac634132e447c72194365fd9924d75cfb615";

    /// Creates a fake cgroup tree with these files.
    fn machine(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = dir.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        dir
    }

    const PRESSURE: &str = "some avg10=0.00 avg60=0.00 avg300=0.00 total=10669\nfull avg10=0.00 avg60=0.00 avg300=0.00 \
                            total=6979\n";

    #[test]
    fn page_cache_counts_only_while_it_is_mapped() {
        for (inactive, active, mapped, expect) in [(0, 100, 1, 99), (30, 70, 0, 100), (30, 70, 90, 30)] {
            let stat = format!("inactive {inactive}\nactive {active}\nmapped {mapped}\n");
            assert_eq!(reclaimable(&stat, ["inactive", "active", "mapped"]), Some(expect), "{stat}");
        }
    }

    #[test]
    fn reads_cgroup_v2() {
        let scope = format!("system.slice/docker-{ID}.scope");
        let file = |name: &str| format!("{scope}/{name}");
        let files = [
            (file("cpu.stat"), "usage_usec 28178\nuser_usec 16102\nsystem_usec 12076\n"),
            (file("cpu.pressure"), PRESSURE),
            (file("memory.current"), "5242880\n"),
            (file("memory.max"), "67108864\n"),
            (file("memory.stat"), "anon 1048576\nfile 4194304\ninactive_anon 0\ninactive_file 1048576\n"),
            (file("memory.events"), "low 0\nhigh 0\nmax 12\noom 2\noom_kill 1\noom_group_kill 0\n"),
            (file("io.stat"), "8:0 rbytes=4096 wbytes=8192 rios=1 wios=2 dbytes=0 dios=0\n999:1 rbytes=1 wbytes=1\n"),
        ];
        let dir = machine(&files.iter().map(|it| (it.0.as_str(), it.1)).collect::<Vec<_>>());
        let point = dir.path().display();
        let hierarchies =
            Hierarchies::parse(&format!("30 23 0:26 / {point} rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"));
        // An init system in the container has moved the main process.
        let groups = format!("0::/{scope}/init.scope\n");
        let (container, missing) = Container::in_groups(&groups, ID, &hierarchies).unwrap();
        assert_eq!(missing, Vec::<String>::new());
        let read = container.read().unwrap();
        assert_eq!(read.memory_limit_bytes, Some(64 << 20));
        let expect = Usage {
            cpu_micro: Some(28_178),
            waiting_micro: Some(10_669),
            memory_bytes: Some(4 << 20),
            oom_kills: Some(1),
            read_bytes: Some(4097),
            written_bytes: Some(8193),
            ..Usage::default()
        };
        assert_eq!(read.used, expect);
        fs::write(dir.path().join(file("memory.max")), "max\n").unwrap();
        assert_eq!(container.read().unwrap().memory_limit_bytes, None, "unlimited");
        fs::remove_dir_all(dir.path().join(&scope)).unwrap();
        assert!(container.read().is_err(), "the container is gone");
    }

    #[test]
    fn reads_cgroup_v1_and_reports_missing_counters() {
        let group = format!("docker/{ID}");
        let files = [
            (format!("cpu,cpuacct/{group}/cpuacct.usage"), "53158290\n"),
            (format!("memory/{group}/memory.usage_in_bytes"), "458752\n"),
            (format!("memory/{group}/memory.limit_in_bytes"), "9223372036854771712\n"),
            (format!("memory/{group}/memory.oom_control"), "oom_kill_disable 0\nunder_oom 0\noom_kill 3\n"),
            (format!("memory/{group}/memory.stat"), "inactive_file 1\ntotal_inactive_file 8192\n"),
        ];
        let dir = machine(&files.iter().map(|it| (it.0.as_str(), it.1)).collect::<Vec<_>>());
        let point = dir.path().display();
        let mounts = format!(
            "33 32 0:30 / {point}/cpu,cpuacct rw,relatime shared:9 - cgroup cgroup rw,cpu,cpuacct\n\
             36 32 0:33 / {point}/memory rw,relatime - cgroup cgroup rw,memory\n23 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
        );
        let groups = format!("4:memory:/{group}\n2:cpu,cpuacct:/{group}\n1:name=systemd:/{group}\n");
        let (container, missing) = Container::in_groups(&groups, ID, &Hierarchies::parse(&mounts)).unwrap();
        let read = container.read().unwrap();
        assert_eq!(read.memory_limit_bytes, None, "unlimited");
        let used =
            Usage { cpu_micro: Some(53_158), memory_bytes: Some(450_560), oom_kills: Some(3), ..Usage::default() };
        assert_eq!(read.used, used);
        assert_eq!(missing.len(), 2, "{missing:?}");
        assert!(missing[0].starts_with("waiting: ") && missing[1].starts_with("disk: "), "{missing:?}");

        let nothing = Container::in_groups("", ID, &Hierarchies::default());
        assert_eq!(nothing.unwrap_err().to_string(), "no cgroup accounts for its CPU time");
    }

    #[test]
    fn handles_partially_mounted_hierarchy() {
        let mounts = "33 32 0:30 /outer/inner /sys/fs/cgroup ro - cgroup2 cgroup2 rw\n";
        let mount = Hierarchies::parse(mounts).unified.unwrap();
        assert_eq!(mount.dir("/outer/inner/docker/x"), Some("/sys/fs/cgroup/docker/x".into()));
        assert_eq!(mount.dir("/elsewhere"), None);
    }

    #[test]
    fn sums_interfaces_except_loopback() {
        let text = "\
Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:    999       9    0    0    0     0          0         0      999       9    0    0    0     0       0          0
  eth0:    1182      13    0    0    0     0          0         0      70       1    0    0    0     0       0          0
  eth1:18       1    0    0    0     0          0         0      30       1    0    0    0     0       0          0
";
        assert_eq!(interfaces(text), Some((1200, 100)));
        assert_eq!(interfaces("nothing of it"), None);
    }

    #[test]
    fn finds_own_cgroup() {
        let hierarchies = Hierarchies::of_host().unwrap();
        let pid = std::process::id() as i32;
        let (found, missing) = Container::find("none", pid, &hierarchies).unwrap();
        assert!(found.read().unwrap().used.cpu_micro.unwrap() > 0);
        assert!(missing.iter().any(|it| it.starts_with("network: ")), "{missing:?}");
    }
}
