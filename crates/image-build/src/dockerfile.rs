//! Turns a Dockerfile into the steps of a build on a node. This module does no I/O.
//!
//! The agent runs each `RUN` itself, and passes every other instruction to Docker's builder. What it passes must make
//! the daemon neither run a command, nor fetch a URL, nor read an image that [`Plan::images`] does not list.

mod lines;
mod run;
#[cfg(test)]
mod tests;
mod words;

pub use run::{Mount, Run};
pub use words::{Variables, expand};

use crate::BuildRequest;
use lines::Instruction;
use std::collections::BTreeSet;

/// Docker passes these arguments to `RUN` without an `ARG`, in upper or lower case.
const PROXY_ARGS: [&str; 5] = ["HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "NO_PROXY", "ALL_PROXY"];

/// Why a node cannot build a Dockerfile.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("line {line} of the Dockerfile: {reason}")]
    Line { line: usize, reason: String },
    #[error("the Dockerfile has no FROM")]
    Empty,
    #[error("the Dockerfile has no stage `{0}`")]
    NoTarget(String),
}

/// The steps of a build.
#[derive(Debug, Default)]
pub struct Plan {
    /// The stages that the target needs, in order. The last one is the target.
    pub stages: Vec<Stage>,
    /// The arguments that the user gave.
    given: Variables,
    /// The arguments from before the first `FROM`, and the predefined ones.
    global: Variables,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Stage {
    /// Its position among all stages of the file.
    pub index: usize,
    pub base: Source,
    pub steps: Vec<Step>,
}

/// What `FROM` or `COPY --from` names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    Scratch,
    Image(String),
    Stage(usize),
}

#[derive(Debug, PartialEq, Eq)]
pub struct Step {
    pub line: usize,
    /// The instruction, for display.
    pub text: String,
    pub action: Action,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Action {
    /// The arguments of an `ARG`, for [`Plan::declare`].
    Declare(String),
    Run(Run),
    /// `COPY` or `ADD`. Docker gets `command`, the ID of `from`, and `paths`.
    Copy {
        command: String,
        from: Option<Source>,
        mode: Option<u32>,
        paths: String,
    },
    /// The path of a `WORKDIR`.
    Enter(String),
    /// Instructions that only change the image's configuration.
    Configure(String),
}

/// The `FROM` of a stage, and the instructions after it.
struct Section<'a> {
    name: Option<String>,
    from: &'a Instruction,
    body: Vec<&'a Instruction>,
}

impl Plan {
    /// Plans a build for an architecture such as `amd64`. Stages that the target does not need are not checked.
    pub fn new(request: &BuildRequest, architecture: &str) -> Result<Self, Error> {
        let mut plan = Self { given: request.args.clone(), ..Self::default() };
        let platform = format!("linux/{architecture}");
        for (name, value) in [("PLATFORM", &*platform), ("OS", "linux"), ("ARCH", architecture), ("VARIANT", "")] {
            plan.global.extend(["TARGET", "BUILD"].map(|side| (format!("{side}{name}"), value.to_owned())));
        }
        let (instructions, mut sections) = (lines::split(&request.dockerfile)?, Vec::<Section<'_>>::new());
        for next in &instructions {
            match (next.keyword.as_str(), sections.last_mut()) {
                ("FROM", _) => {
                    let name = next.flags().1.split_whitespace().nth(2).map(str::to_lowercase);
                    sections.push(Section { name, from: next, body: Vec::new() });
                }
                (_, Some(section)) => section.body.push(next),
                ("ARG", None) => {
                    let declared = plan.declare(&next.arguments, &plan.global).map_err(next.at())?;
                    plan.global.extend(declared);
                }
                (other, None) => return Err(next.at()(format!("expected FROM, found {other}"))),
            }
        }
        let target = match &request.target {
            Some(name) => position(&sections, name).ok_or_else(|| Error::NoTarget(name.clone()))?,
            None => sections.len().checked_sub(1).ok_or(Error::Empty)?,
        };
        let mut needed = BTreeSet::from([target]);
        while let Some(index) = needed.pop_last() {
            let stage = plan.stage(&sections, index, &platform)?;
            needed.extend(stage.sources().filter_map(|source| match source {
                Source::Stage(earlier) => Some(*earlier),
                _ => None,
            }));
            plan.stages.insert(0, stage);
        }
        Ok(plan)
    }

    /// Returns the images that the build reads.
    pub fn images(&self) -> BTreeSet<&str> {
        let sources = self.stages.iter().flat_map(Stage::sources);
        sources.filter_map(|source| if let Source::Image(name) = source { Some(name.as_str()) } else { None }).collect()
    }

    /// Returns the arguments that a stage has before its first `ARG`.
    pub fn initial_args(&self) -> Variables {
        self.given.clone().into_iter().filter(|(name, _)| PROXY_ARGS.contains(&&*name.to_uppercase())).collect()
    }

    /// Returns the values that an `ARG` gives its names. Its defaults may refer to `variables`.
    pub fn declare(&self, arguments: &str, variables: &Variables) -> Result<Variables, String> {
        let mut declared = Variables::new();
        for word in words::split(arguments) {
            let (name, default) = word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
            if name.is_empty() || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-.".contains(letter)) {
                return Err(format!("`{name}` is not a valid name for ARG"));
            }
            let default = default.map(|text| expand(text, variables)).transpose()?;
            let value = self.given.get(name).cloned().or(default).or_else(|| self.global.get(name).cloned());
            declared.extend(value.map(|value| (name.to_owned(), value)));
            let all = declared.iter().chain(variables);
            words::check_size(
                all.map(|(name, value)| name.len() + value.len()).sum(),
                declared.len() + variables.len(),
            )?;
        }
        Ok(declared)
    }

    fn stage(&self, sections: &[Section<'_>], index: usize, platform: &str) -> Result<Stage, Error> {
        let Section { from, body, .. } = &sections[index];
        let base = self.base(from, &sections[..index], platform).map_err(from.at())?;
        let (mut steps, mut last_cmd) = (Vec::new(), None);
        for next in body {
            let text = format!("{} {}", next.keyword, next.arguments);
            let action = match next.keyword.as_str() {
                "ARG" => Ok(Action::Declare(next.arguments.clone())),
                "RUN" => Run::parse(next).map(Action::Run),
                "COPY" | "ADD" => copy(next, sections, index),
                "CMD" => Ok(Action::Configure(last_cmd.insert(text.clone()).clone())),
                // It clears a CMD that Docker has not seen in the same run.
                "ENTRYPOINT" => Ok(Action::Configure(format!("{text}\n{}", last_cmd.as_deref().unwrap_or_default()))),
                "ENV" | "EXPOSE" | "HEALTHCHECK" | "LABEL" | "MAINTAINER" | "SHELL" | "STOPSIGNAL" | "USER"
                | "VOLUME" => Ok(Action::Configure(text.clone())),
                "WORKDIR" => Ok(Action::Enter(next.arguments.clone())),
                "ONBUILD" => Err(unsupported("ONBUILD")),
                other => Err(format!("unknown instruction {other}")),
            };
            steps.push(Step { line: next.line, text, action: action.map_err(next.at())? });
        }
        // What a command writes into a declared volume would not become part of the image. A variable could
        // have another value at the end.
        steps.sort_by_key(|step| step.text.starts_with("VOLUME ") && !step.text.contains('$'));
        Ok(Stage { index, base, steps })
    }

    fn base(&self, from: &Instruction, earlier: &[Section<'_>], platform: &str) -> Result<Source, String> {
        let (flags, rest) = from.flags();
        for (name, value) in flags {
            if name != "platform" || !expand(value, &self.global)?.starts_with(platform) {
                return Err(unsupported(&format!("`FROM --{name}={value}` for {platform}")));
            }
        }
        let name = match rest.split_whitespace().collect::<Vec<_>>()[..] {
            [name] => expand(name, &self.global)?,
            [name, word, _] if word.eq_ignore_ascii_case("as") => expand(name, &self.global)?,
            _ => return Err("expected FROM IMAGE [AS NAME]".to_owned()),
        };
        match position(earlier, &name) {
            Some(index) => Ok(Source::Stage(index)),
            None if name == "scratch" => Ok(Source::Scratch),
            None => image(&name),
        }
    }
}

impl Stage {
    fn sources(&self) -> impl Iterator<Item = &Source> {
        let copied = self.steps.iter().filter_map(|step| match &step.action {
            Action::Copy { from, .. } => from.as_ref(),
            _ => None,
        });
        copied.chain([&self.base])
    }
}

fn copy(instruction: &Instruction, sections: &[Section<'_>], index: usize) -> Result<Action, String> {
    let (mut command, mut from, mut mode) = (instruction.keyword.clone(), None, None);
    let (flags, paths) = instruction.flags();
    for (name, value) in flags {
        match (name, value.replace('"', "")) {
            // It changes only how BuildKit caches.
            ("link", _) => {}
            ("chown", owner) if has_only(&owner, "_-.:${}") => command = format!("{command} --chown={owner}"),
            ("chmod", digits) if (3..=4).contains(&digits.len()) && digits.chars().all(|digit| digit.is_digit(8)) => {
                mode = u32::from_str_radix(&digits, 8).ok();
            }
            ("from", source) if instruction.keyword == "COPY" => {
                from = Some(match position(sections, &source).or_else(|| source.parse().ok()) {
                    Some(earlier) if earlier < index => Source::Stage(earlier),
                    Some(_) => return Err(format!("the stage `{source}` must come before this one")),
                    None => image(&source)?,
                });
            }
            _ => return Err(unsupported(&format!("this use of `{} --{name}`", instruction.keyword))),
        }
    }
    if instruction.heredoc.is_some() {
        return Err(unsupported("copying a here-document"));
    }
    if from.is_some() && mode.is_some() {
        return Err(unsupported("`--chmod` together with `--from`"));
    }
    // The daemon would fetch a URL from the host's network. Variables and escapes could spell one.
    let is_list = paths.starts_with('[');
    let sources = paths.rsplit_once([' ', '\t']).filter(|_| !is_list).map_or(paths, |(sources, _)| sources);
    if instruction.keyword == "ADD" && sources.contains([':', '$', '\\']) {
        return Err(unsupported("ADD with a URL or a variable") + "; use COPY, or download the file with RUN");
    }
    Ok(Action::Copy { command, from, mode, paths: paths.to_owned() })
}

fn position(sections: &[Section<'_>], name: &str) -> Option<usize> {
    let name = Some(name.to_lowercase());
    sections.iter().position(|section| section.name == name)
}

/// The name becomes part of a URL of Docker's API.
fn image(name: &str) -> Result<Source, String> {
    let is_valid = has_only(name, "_-.:/@") && name.split('/').all(|part| part.starts_with(char::is_alphanumeric));
    if is_valid { Ok(Source::Image(name.to_owned())) } else { Err(format!("`{name}` is not a valid image name")) }
}

fn has_only(text: &str, punctuation: &str) -> bool {
    text.chars().all(|letter| letter.is_ascii_alphanumeric() || punctuation.contains(letter))
}

fn unsupported(what: &str) -> String {
    format!("a build on a node does not support {what}")
}
