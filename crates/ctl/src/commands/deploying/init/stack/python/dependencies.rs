//! Reads a Python project's dependencies, and returns the commands that install them.

use super::super::{Tree, versions};
use std::collections::BTreeSet;
use std::path::Path;
use toml::{Table, Value};

/// The most files that `requirements.txt` includes.
const INCLUDES_MAX: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Dependencies {
    /// The words of the requirements, in lower case: the names of packages and extras, and `git` for a Git URL.
    pub(super) names: BTreeSet<String>,
    /// The range of supported Python versions.
    pub(super) python: String,
    tool: Tool,
    /// The files that the installation reads.
    files: Vec<String>,
    /// Whether a requirement is a path in the project.
    is_local: bool,
    /// Whether the project itself must be installed, for its commands.
    has_scripts: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Tool {
    #[default]
    Nothing,
    Requirements,
    Uv,
    Poetry,
    Pipenv,
    /// The standard `dependencies` of `pyproject.toml`, without a lock file.
    Project,
}

impl Dependencies {
    /// Returns `None` if the project has no file that lists dependencies.
    pub(super) fn read(tree: &Tree) -> Option<Self> {
        let table = |file: &str| Value::Table(tree.read(file).parse::<Table>().unwrap_or_default());
        let (pyproject, pipfile) = (table("pyproject.toml"), table("Pipfile"));
        let (listed, poetry) = (at(&pyproject, "project.dependencies"), at(&pyproject, "tool.poetry.dependencies"));
        let (tool, files) = if tree.has("requirements.txt") {
            (Tool::Requirements, String::new())
        } else if tree.has("uv.lock") {
            (Tool::Uv, tree.existing(&["pyproject.toml", "uv.lock"]))
        } else if poetry.is_some() || tree.has("poetry.lock") {
            (Tool::Poetry, tree.existing(&["pyproject.toml", "poetry.lock"]))
        } else if tree.has("Pipfile.lock") {
            (Tool::Pipenv, tree.existing(&["Pipfile", "Pipfile.lock"]))
        } else {
            at(&pyproject, "project").map(|_| (Tool::Project, "pyproject.toml".to_owned()))?
        };
        let ranges = [
            at(&pyproject, "project.requires-python"),
            at(&pyproject, "tool.poetry.dependencies.python"),
            at(&pipfile, "requires.python_version"),
        ];
        let has_scripts = ["project.scripts", "tool.poetry.scripts"].iter().any(|it| at(&pyproject, it).is_some());
        let mut read = Self {
            python: ranges.into_iter().flatten().find_map(Value::as_str).unwrap_or_default().to_owned(),
            tool,
            files: files.split_whitespace().map(str::to_owned).collect(),
            has_scripts,
            ..Self::default()
        };
        if tool == Tool::Requirements {
            read.add_requirements(tree, "requirements.txt");
        } else {
            [listed, poetry, at(&pipfile, "packages")].into_iter().flatten().for_each(|it| read.add_value(it));
        }
        Some(read)
    }

    /// Returns the instructions that copy the files for the first of [`Self::commands`].
    pub(super) fn copy_instructions(&self) -> String {
        let copies = self.files.iter().filter(|_| !self.is_local).map(|it| format!("COPY {it} ./{it}"));
        copies.collect::<Vec<_>>().join("\n")
    }

    /// Returns the commands to run before and after the source is copied. Either can be empty.
    pub(super) fn commands(&self, python: &str) -> (String, String) {
        let export = |packages: &str, command: &str| {
            format!(
                "python -m venv /tmp/tool && /tmp/tool/bin/pip install {packages} \\\n    && /tmp/tool/bin/{command} \
                 /tmp/requirements.txt \\\n    && rm -r /tmp/tool && pip install -r /tmp/requirements.txt"
            )
        };
        let parser =
            if versions::numbers(python)[..] < [3, 11][..] { "pip._vendor.tomli as tomllib" } else { "tomllib" };
        let install = match self.tool {
            Tool::Nothing => String::new(),
            Tool::Requirements => "pip install -r requirements.txt".to_owned(),
            Tool::Uv => export("uv", "uv export --frozen --no-dev --no-emit-project --no-hashes --quiet --output-file"),
            Tool::Poetry => export("poetry poetry-plugin-export", "poetry export --without-hashes --output"),
            Tool::Pipenv => export("pipenv", "pipenv requirements >"),
            Tool::Project => format!(
                "python -c \"import {parser}; print(*tomllib.load(open('pyproject.toml', 'rb'))['project']\
                 .get('dependencies', []), sep=chr(10))\" \\\n    >/tmp/requirements.txt && pip install -r \
                 /tmp/requirements.txt"
            ),
        };
        let finish = [(self.is_local, install.as_str()), (self.has_scripts, "pip install --no-deps .")];
        let finish: Vec<&str> = finish.into_iter().filter(|it| it.0).map(|it| it.1).collect();
        let finish = finish.join(" && ");
        (install, finish)
    }

    fn add_requirements(&mut self, tree: &Tree, file: &str) {
        if self.files.len() > INCLUDES_MAX || self.files.iter().any(|it| it == file) {
            return;
        }
        self.files.push(file.to_owned());
        for line in tree.read(file).lines().map(|it| it.split('#').next().unwrap_or(it).trim()) {
            let options = ["--requirement", "--constraint", "-r", "-c"];
            let included =
                options.iter().find_map(|it| line.strip_prefix(it)).map(|it| it.trim_start_matches([' ', '=']));
            match included {
                Some(url) if url.contains("://") => {}
                Some(name) => {
                    let path = Path::new(file).with_file_name(name);
                    self.add_requirements(tree, &path.to_string_lossy().replace('\\', "/"));
                }
                None => {
                    self.is_local |= line.trim_start_matches("-e ").starts_with('.') || line.contains("file:");
                    self.add_words(line);
                }
            }
        }
    }

    fn add_value(&mut self, value: &Value) {
        match value {
            Value::String(text) => self.add_words(text),
            Value::Array(items) => items.iter().for_each(|it| self.add_value(it)),
            Value::Table(fields) => {
                for (name, it) in fields {
                    self.is_local |= name == "path" && it.is_str();
                    self.add_words(name);
                    self.add_value(it);
                }
            }
            _ => {}
        }
    }

    fn add_words(&mut self, requirement: &str) {
        let words = requirement.split(|it: char| !it.is_ascii_alphanumeric() && !matches!(it, '-' | '_'));
        self.names.extend(words.map(|it| it.to_ascii_lowercase().replace('_', "-")));
    }
}

/// Returns the value at a dotted path.
fn at<'a>(root: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.').try_fold(root, |value, key| value.get(key))
}
