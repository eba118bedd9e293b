//! What a Docker engine does, as the simulated one has it. Each line is tried on both: a model that knows better than the
//! engine finds no faults.
//!
//! A line has steps: `create a web` makes the container `a` of a program; behind that may stand host ports, such as `1/tcp`, and a
//! volume, such as `volume v`. `start`, `stop`, `remove` and `kill` do what Docker calls so, `wait a` waits for its end. A step
//! succeeds, or is refused with what stands behind `=`. `a is running` is how it stands then.
//!
//! | program | |
//! |---|---|
//! | `web` | ends at once when it is told to, with code 143 |
//! | `slow` | does not listen: it is killed when its time to stop is over |
//! | `crash` | ends by itself with code 1 |
//! | `job` | ends by itself with code 0 |
//! | `greedy` | takes more memory than it may have |
//! | `missing` | is in no registry |

/// What an engine does, and what shows it.
pub const BEHAVIOURS: [(&str, &str); 48] = [
    ("who is made does not run yet", "create a web; a is created"),
    ("an image that nobody has makes no container", "create a missing = no image; a is gone"),
    ("a name is given once", "create a web; create a web = name taken"),
    ("a name is taken while its container runs", "create a web; start a; create a web = name taken; a is running"),
    ("a name is taken by a container that ended", "create a job; start a; wait a; create a job = name taken"),
    ("who is removed leaves its name", "create a web; remove a; create a job; a is created"),
    ("a port counts from the start on, not before", "create a web 1/tcp; start a; create b web 1/tcp; b is created"),
    ("a volume has to be there", "create a web volume v = no volume; a is gone"),
    ("a volume that is there is taken", "volume v; create a web volume v; start a; a is running"),
    (
        "a volume can have two containers",
        "volume v; create a web volume v; create b web volume v; start a; start b; b is running",
    ),
    (
        "a volume outlives its container",
        "volume v; create a web volume v; remove a; create b web volume v; b is created",
    ),
    ("who was made can be started", "create a web; start a; a is running"),
    ("to start who runs changes nothing", "create a web; start a; start a; a is running"),
    ("who is not there cannot be started", "start a = no container"),
    ("who ended can be started again", "create a job; start a; wait a; start a; a is running"),
    ("who was stopped can be started again", "create a web; start a; stop a; start a; a is running"),
    ("a port has one container", "create a web 1/tcp; create b web 1/tcp; start a; start b = port taken"),
    (
        "who was refused a port was never started",
        "create a web 1/tcp; create b web 1/tcp; start a; start b = port taken; b is created",
    ),
    ("who never started has no port", "create a web 1/tcp; create b web 1/tcp; start b; b is running"),
    (
        "who was stopped leaves its port",
        "create a web 1/tcp; start a; stop a; create b web 1/tcp; start b; b is running",
    ),
    ("who ended leaves its port", "create a job 1/tcp; start a; wait a; create b web 1/tcp; start b; b is running"),
    (
        "who was killed leaves its port",
        "create a web 1/tcp; start a; kill a; create b web 1/tcp; start b; b is running",
    ),
    (
        "who was refused a port starts when it is free",
        "create a web 1/tcp; create b web 1/tcp; start a; start b = port taken; stop a; start b; b is running",
    ),
    (
        "who lost its port while it was stopped is refused",
        "create a web 1/tcp; start a; stop a; create b web 1/tcp; start b; start a = port taken; a is ended 143",
    ),
    ("transports have ports of their own", "create a web 1/tcp; create b web 1/udp; start a; start b; b is running"),
    (
        "a port of datagrams has one container too",
        "create a web 1/udp; create b web 1/udp; start a; start b = port taken",
    ),
    (
        "a port for both is in the way of each",
        "create a web 1/udp,tcp; create b web 1/udp; start a; start b = port taken",
    ),
    (
        "who is refused one port takes no other",
        "create a web 1/tcp; create b web 2/tcp 1/tcp; create c web 2/tcp; start a; start b = port taken; start c; c is running",
    ),
    ("who listens ends when it is told to", "create a web; start a; stop a; a is ended 143"),
    ("who does not listen is killed", "create a slow; start a; stop a; a is ended 137"),
    ("to stop who never ran changes nothing", "create a web; stop a; a is created"),
    ("to stop who ended changes nothing", "create a crash; start a; wait a; stop a; a is ended 1"),
    ("to stop twice is to stop", "create a web; start a; stop a; stop a; a is ended 143"),
    ("who is not there cannot be stopped", "stop a = no container"),
    ("who runs is not removed", "create a web; start a; remove a = runs; a is running"),
    ("who never ran is removed", "create a web; remove a; a is gone"),
    ("who ended is removed", "create a crash; start a; wait a; remove a; a is gone"),
    ("who was stopped is removed", "create a web; start a; stop a; remove a; a is gone"),
    ("who is not there cannot be removed", "remove a = no container"),
    ("who is removed cannot be started", "create a web; remove a; start a = no container"),
    ("who is removed cannot be stopped", "create a web; remove a; stop a = no container"),
    ("a failure is told by its code", "create a crash; start a; wait a; a is ended 1"),
    ("success is told by its code", "create a job; start a; wait a; a is ended 0"),
    ("who is killed has the code of its signal", "create a web; start a; kill a; a is ended 137"),
    (
        "who wants too much memory is killed, and it is told",
        "create a greedy; start a; wait a; a is ended 137, out of memory",
    ),
    ("what it ended with goes when it starts again", "create a slow; start a; kill a; start a; a is running"),
    ("each end has its own code", "create a web; start a; kill a; start a; stop a; a is ended 143"),
    (
        "who runs goes on when others end",
        "create a web; create b job; start a; start b; wait b; remove b; a is running",
    ),
];

/// An engine on which lines are tried.
pub trait Docker {
    /// Does a step of this verb with a container; `rest`: what else stands there. Refused with a few words.
    fn does(&mut self, verb: &str, name: &str, rest: &[&str]) -> Result<(), String>;

    /// How a container stands.
    fn shows(&mut self, name: &str) -> String;
}

/// Plays a line.
///
/// # Errors
/// What went otherwise.
pub fn play(engine: &mut impl Docker, line: &str) -> Result<(), String> {
    for step in line.split("; ") {
        let (wanted, found) = if let Some((name, state)) = step.split_once(" is ") {
            (state, engine.shows(name))
        } else {
            let (act, refusal) = step.split_once(" = ").unwrap_or((step, "done"));
            let words: Vec<&str> = act.split(' ').collect();
            let [verb, name, ref rest @ ..] = words[..] else { return Err(format!("'{step}' is no step")) };
            (refusal, engine.does(verb, name, rest).err().unwrap_or_else(|| "done".to_owned()))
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
    use crate::sim::docker::{Container, Engine, Luck, Phase, Request, Trouble};
    use crate::sim::rng::Rng;
    use agent_core::Maker;
    use cluster::{ClusterId, InstanceId, Protocol, Resources};

    /// The simulated engine.
    struct Simulated {
        engine: Engine,
        rng: Rng,
        now: u64,
    }

    impl Simulated {
        fn new() -> Self {
            let engine = Engine::new(Resources::default(), false);
            Self { engine, rng: Rng::new(1), now: 0 }
        }

        fn ask(&mut self, request: &Request) -> Result<(), Trouble> {
            self.now += 1;
            self.engine.perform(request, self.now, Luck::default(), &mut self.rng).map(drop)
        }
    }

    /// A volume by its name here.
    fn volume(name: &str) -> InstanceId {
        InstanceId::derive(ClusterId(1), 1, name.bytes().map(u32::from).sum())
    }

    impl Docker for Simulated {
        fn does(&mut self, verb: &str, name: &str, rest: &[&str]) -> Result<(), String> {
            let name = name.to_owned();
            let done = match verb {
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
                        maker: Maker::default(),
                        image: image.clone(),
                        resources: Resources::default(),
                        ports: ports.collect(),
                        volume: at.map(|at| volume(rest[at + 1])),
                        phase: Phase::Created,
                        started_at: 0,
                        n_starts: 0,
                    };
                    self.ask(&Request::Pull(image)).and_then(|()| self.ask(&Request::Create(name, Box::new(container))))
                }
                "start" => self.ask(&Request::Start(name)),
                "stop" => self.ask(&Request::Stop(name, 1_000)),
                "remove" => self.ask(&Request::Remove(name)),
                "kill" => self.engine.end(&name, 137, false).map(drop).ok_or(Trouble::NoContainer),
                "wait" => {
                    let (code, oom) = match self.engine.containers.get(&name) {
                        Some(it) if it.image.starts_with("greedy:") => (137, true),
                        Some(it) => (it.exit_code(), false),
                        None => return Err("no container".to_owned()),
                    };
                    self.engine.end(&name, code, oom).map(drop).ok_or(Trouble::NoContainer)
                }
                other => panic!("'{other}' is no verb"),
            };
            done.map_err(|trouble| {
                match trouble {
                    Trouble::NoImage => "no image",
                    Trouble::NoContainer => "no container",
                    Trouble::NoVolume => "no volume",
                    Trouble::NameTaken => "name taken",
                    Trouble::PortTaken(_) => "port taken",
                    Trouble::Runs => "runs",
                    Trouble::Down | Trouble::Timeout | Trouble::Broken => "broken",
                }
                .to_owned()
            })
        }

        fn shows(&mut self, name: &str) -> String {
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
    fn the_simulated_engine_does_as_engines_do() {
        let otherwise = BEHAVIOURS.iter().filter_map(|(what, line)| {
            let error = play(&mut Simulated::new(), line).err()?;
            Some(format!("{what}: {error}"))
        });
        assert_eq!(otherwise.collect::<Vec<_>>(), [] as [&str; 0]);
    }

    #[test]
    fn what_goes_otherwise_is_told() {
        let told = play(&mut Simulated::new(), "create a web; start a; a is created");
        assert_eq!(told, Err("a is created: running".to_owned()));
    }
}
