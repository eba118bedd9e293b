//! A conformance suite that runs against both the simulated and the real Docker daemon. A model that behaves better
//! than Docker would hide bugs.
//!
//! A scenario is a list of steps. `create a web` creates container `a` running the program `web`, optionally followed
//! by host ports such as `1/tcp` and a volume such as `volume v`. `start`, `stop`, `remove` and `kill` are the Docker
//! operations, and `wait a` waits for an exit. A step must succeed, or fail with the error after `=`. `a is running`
//! asserts the container's state.
//!
//! | Program | Behaviour |
//! |---|---|
//! | `web` | exits with code 143 as soon as it is stopped |
//! | `slow` | ignores SIGTERM and is killed after the grace period |
//! | `crash` | exits with code 1 |
//! | `job` | exits with code 0 |
//! | `greedy` | exceeds its memory limit |
//! | `missing` | has no image in any registry |

/// Each Docker behaviour, with the scenario that demonstrates it.
pub const BEHAVIOURS: [(&str, &str); 48] = [
    ("a created container is not running", "create a web; a is created"),
    ("create fails for a missing image", "create a missing = no image; a is gone"),
    ("names are unique", "create a web; create a web = name taken"),
    ("a running container holds its name", "create a web; start a; create a web = name taken; a is running"),
    ("an exited container holds its name", "create a job; start a; wait a; create a job = name taken"),
    ("remove frees the name", "create a web; remove a; create a job; a is created"),
    ("ports are bound at start, not at create", "create a web 1/tcp; start a; create b web 1/tcp; b is created"),
    ("create fails for a missing volume", "create a web volume v = no volume; a is gone"),
    ("an existing volume can be mounted", "volume v; create a web volume v; start a; a is running"),
    (
        "two containers can share a volume",
        "volume v; create a web volume v; create b web volume v; start a; start b; b is running",
    ),
    (
        "a volume outlives its container",
        "volume v; create a web volume v; remove a; create b web volume v; b is created",
    ),
    ("a created container can be started", "create a web; start a; a is running"),
    ("starting a running container is a no-op", "create a web; start a; start a; a is running"),
    ("a missing container cannot be started", "start a = no container"),
    ("an exited container can be restarted", "create a job; start a; wait a; start a; a is running"),
    ("a stopped container can be restarted", "create a web; start a; stop a; start a; a is running"),
    ("a TCP port is exclusive", "create a web 1/tcp; create b web 1/tcp; start a; start b = port taken"),
    (
        "a port conflict leaves the container created",
        "create a web 1/tcp; create b web 1/tcp; start a; start b = port taken; b is created",
    ),
    ("a container that never started holds no port", "create a web 1/tcp; create b web 1/tcp; start b; b is running"),
    ("stop frees the port", "create a web 1/tcp; start a; stop a; create b web 1/tcp; start b; b is running"),
    ("exit frees the port", "create a job 1/tcp; start a; wait a; create b web 1/tcp; start b; b is running"),
    ("kill frees the port", "create a web 1/tcp; start a; kill a; create b web 1/tcp; start b; b is running"),
    (
        "start succeeds once the port is free",
        "create a web 1/tcp; create b web 1/tcp; start a; start b = port taken; stop a; start b; b is running",
    ),
    (
        "restart fails if the port was taken meanwhile",
        "create a web 1/tcp; start a; stop a; create b web 1/tcp; start b; start a = port taken; a is ended 143",
    ),
    ("TCP and UDP ports are independent", "create a web 1/tcp; create b web 1/udp; start a; start b; b is running"),
    ("a UDP port is exclusive", "create a web 1/udp; create b web 1/udp; start a; start b = port taken"),
    (
        "a port bound for both protocols conflicts with each",
        "create a web 1/udp,tcp; create b web 1/udp; start a; start b = port taken",
    ),
    (
        "a port conflict binds none of the other ports",
        "create a web 1/tcp; create b web 2/tcp 1/tcp; create c web 2/tcp; start a; start b = port taken; start c; c is running",
    ),
    ("stop sends SIGTERM", "create a web; start a; stop a; a is ended 143"),
    ("stop kills a container that ignores SIGTERM", "create a slow; start a; stop a; a is ended 137"),
    ("stopping a created container is a no-op", "create a web; stop a; a is created"),
    ("stopping an exited container is a no-op", "create a crash; start a; wait a; stop a; a is ended 1"),
    ("stop is idempotent", "create a web; start a; stop a; stop a; a is ended 143"),
    ("a missing container cannot be stopped", "stop a = no container"),
    ("a running container cannot be removed", "create a web; start a; remove a = runs; a is running"),
    ("a created container can be removed", "create a web; remove a; a is gone"),
    ("an exited container can be removed", "create a crash; start a; wait a; remove a; a is gone"),
    ("a stopped container can be removed", "create a web; start a; stop a; remove a; a is gone"),
    ("a missing container cannot be removed", "remove a = no container"),
    ("a removed container cannot be started", "create a web; remove a; start a = no container"),
    ("a removed container cannot be stopped", "create a web; remove a; stop a = no container"),
    ("a failure reports its exit code", "create a crash; start a; wait a; a is ended 1"),
    ("success reports exit code 0", "create a job; start a; wait a; a is ended 0"),
    ("a killed container reports the signal's exit code", "create a web; start a; kill a; a is ended 137"),
    ("an OOM kill is reported", "create a greedy; start a; wait a; a is ended 137, out of memory"),
    ("restart clears the exit status", "create a slow; start a; kill a; start a; a is running"),
    ("each exit reports its own code", "create a web; start a; kill a; start a; stop a; a is ended 143"),
    ("containers exit independently", "create a web; create b job; start a; start b; wait b; remove b; a is running"),
];

/// A Docker daemon that scenarios run against.
pub trait Docker {
    /// Performs `command` on a container, with `rest` as arguments. An error is a short phrase.
    fn perform(&mut self, command: &str, name: &str, rest: &[&str]) -> Result<(), String>;

    /// Returns a container's state.
    fn state_of(&mut self, name: &str) -> String;
}

/// Runs a scenario.
///
/// # Errors
///
/// Returns the first step with an unexpected result.
pub fn run_scenario(engine: &mut impl Docker, line: &str) -> Result<(), String> {
    for step in line.split("; ") {
        let (wanted, found) = if let Some((name, state)) = step.split_once(" is ") {
            (state, engine.state_of(name))
        } else {
            let (act, refusal) = step.split_once(" = ").unwrap_or((step, "done"));
            let words: Vec<&str> = act.split(' ').collect();
            let [command, name, ref rest @ ..] = words[..] else { return Err(format!("invalid step '{step}'")) };
            (refusal, engine.perform(command, name, rest).err().unwrap_or_else(|| "done".to_owned()))
        };
        if found != wanted {
            return Err(format!("{step}: {found}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::docker::{Container, FailureRates, Phase, Request, SimDocker, SimDockerError};
    use crate::sim::rng::Rng;
    use agent_core::ContainerOrigin;
    use cluster::{ClusterId, InstanceId, Protocol, Resources};

    struct Simulated {
        engine: SimDocker,
        rng: Rng,
        now: u64,
    }

    impl Simulated {
        fn new() -> Self {
            let engine = SimDocker::new(Resources::default(), false);
            Self { engine, rng: Rng::new(1), now: 0 }
        }

        fn request(&mut self, request: &Request) -> Result<(), SimDockerError> {
            self.now += 1;
            self.engine.perform(request, self.now, FailureRates::default(), &mut self.rng).map(drop)
        }
    }

    /// Derives a volume id from its name in a scenario.
    fn volume(name: &str) -> InstanceId {
        InstanceId::derive(ClusterId(1), 1, name.bytes().map(u32::from).sum())
    }

    impl Docker for Simulated {
        fn perform(&mut self, command: &str, name: &str, rest: &[&str]) -> Result<(), String> {
            let name = name.to_owned();
            let done = match command {
                "volume" => {
                    self.engine.volumes.insert(volume(&name));
                    Ok(())
                }
                "create" => {
                    let image = format!("{}:1", rest[0]);
                    let at = rest.iter().position(|it| *it == "volume");
                    let ports = rest[1..at.unwrap_or(rest.len())].iter().map(|it| {
                        let (port, protocol) = it.split_once('/').expect("a port and its transports");
                        let protocol = match protocol {
                            "tcp" => Protocol::Tcp,
                            "udp" => Protocol::Udp,
                            _ => Protocol::Both,
                        };
                        (port.parse().expect("a port"), protocol)
                    });
                    let container = Container {
                        instance: InstanceId::derive(ClusterId(1), 2, self.now as u32),
                        maker: ContainerOrigin::default(),
                        image: image.clone(),
                        resources: Resources::default(),
                        ports: ports.collect(),
                        volume: at.map(|at| volume(rest[at + 1])),
                        phase: Phase::Created,
                        started_at: 0,
                        n_starts: 0,
                    };
                    self.request(&Request::Pull(image))
                        .and_then(|()| self.request(&Request::Create(name, Box::new(container))))
                }
                "start" => self.request(&Request::Start(name)),
                "stop" => self.request(&Request::Stop(name, 1_000)),
                "remove" => self.request(&Request::Remove(name)),
                "kill" => self.engine.exit_container(&name, 137, false).map(drop).ok_or(SimDockerError::NoContainer),
                "wait" => {
                    let (code, oom) = match self.engine.containers.get(&name) {
                        Some(it) if it.image.starts_with("greedy:") => (137, true),
                        Some(it) => (it.exit_code(), false),
                        None => return Err("no container".to_owned()),
                    };
                    self.engine.exit_container(&name, code, oom).map(drop).ok_or(SimDockerError::NoContainer)
                }
                other => panic!("unknown operation '{other}'"),
            };
            done.map_err(|trouble| {
                match trouble {
                    SimDockerError::NoImage => "no image",
                    SimDockerError::NoContainer => "no container",
                    SimDockerError::NoVolume => "no volume",
                    SimDockerError::NameTaken => "name taken",
                    SimDockerError::PortTaken(_) => "port taken",
                    SimDockerError::StillRunning => "runs",
                    SimDockerError::Down | SimDockerError::Timeout | SimDockerError::Broken => "broken",
                }
                .to_owned()
            })
        }

        fn state_of(&mut self, name: &str) -> String {
            match self.engine.containers.get(name).map(|it| it.phase) {
                None => "gone".to_owned(),
                Some(Phase::Created) => "created".to_owned(),
                Some(Phase::Running) => "running".to_owned(),
                Some(Phase::Exited { code, oom }) => {
                    format!("ended {code}{}", if oom { ", out of memory" } else { "" })
                }
            }
        }
    }

    #[test]
    fn simulated_daemon_conforms() {
        let otherwise = BEHAVIOURS.iter().filter_map(|(what, line)| {
            let error = run_scenario(&mut Simulated::new(), line).err()?;
            Some(format!("{what}: {error}"))
        });
        assert_eq!(otherwise.collect::<Vec<_>>(), [] as [&str; 0]);
    }

    #[test]
    fn reports_unexpected_result() {
        let reported = run_scenario(&mut Simulated::new(), "create a web; start a; a is created");
        assert_eq!(reported, Err("a is created: running".to_owned()));
    }
}
