//! Detects a deployment's commit and build from CI variables and the Git work tree.
//!
//! All of it is optional: anything that cannot be read is omitted.

use serde_json::{Map, Value};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A CI system and the variables for each field. The first variable that is set wins.
struct CiSystem {
    /// A variable that only this CI system sets.
    marker: &'static str,
    git: &'static [(&'static str, &'static [&'static str])],
    build: &'static [(&'static str, &'static [&'static str])],
}

const CI_SYSTEMS: &[CiSystem] = &[
    CiSystem {
        marker: "CIRCLECI",
        git: &[
            ("sha", &["CIRCLE_SHA1"]),
            ("branch", &["CIRCLE_BRANCH", "CIRCLE_TAG"]),
            ("pr", &["CIRCLE_PR_NUMBER", "CIRCLE_PULL_REQUEST"]),
            ("repo", &["CIRCLE_REPOSITORY_URL"]),
        ],
        build: &[("url", &["CIRCLE_BUILD_URL"]), ("build", &["CIRCLE_BUILD_NUM"]), ("actor", &["CIRCLE_USERNAME"])],
    },
    CiSystem {
        marker: "GITHUB_ACTIONS",
        git: &[
            ("sha", &["GITHUB_SHA"]),
            // For a pull request, the ref is a synthetic merge commit.
            ("branch", &["GITHUB_HEAD_REF", "GITHUB_REF_NAME"]),
            ("repo", &["GITHUB_REPOSITORY"]),
        ],
        build: &[("build", &["GITHUB_RUN_NUMBER"]), ("actor", &["GITHUB_TRIGGERING_ACTOR", "GITHUB_ACTOR"])],
    },
    CiSystem {
        marker: "GITLAB_CI",
        git: &[
            ("sha", &["CI_COMMIT_SHA"]),
            ("branch", &["CI_MERGE_REQUEST_SOURCE_BRANCH_NAME", "CI_COMMIT_REF_NAME"]),
            ("subject", &["CI_COMMIT_TITLE"]),
            ("pr", &["CI_MERGE_REQUEST_IID"]),
            ("repo", &["CI_PROJECT_URL"]),
        ],
        build: &[("url", &["CI_JOB_URL"]), ("build", &["CI_JOB_ID"]), ("actor", &["GITLAB_USER_LOGIN"])],
    },
    CiSystem {
        marker: "BUILDKITE",
        git: &[
            ("sha", &["BUILDKITE_COMMIT"]),
            ("branch", &["BUILDKITE_BRANCH"]),
            ("subject", &["BUILDKITE_MESSAGE"]),
            ("pr", &["BUILDKITE_PULL_REQUEST"]),
            ("repo", &["BUILDKITE_REPO"]),
        ],
        build: &[
            ("url", &["BUILDKITE_BUILD_URL"]),
            ("build", &["BUILDKITE_BUILD_NUMBER"]),
            ("actor", &["BUILDKITE_BUILD_CREATOR"]),
        ],
    },
    CiSystem {
        marker: "JENKINS_URL",
        git: &[
            ("sha", &["GIT_COMMIT"]),
            ("branch", &["CHANGE_BRANCH", "BRANCH_NAME", "GIT_BRANCH"]),
            ("pr", &["CHANGE_ID"]),
            ("repo", &["GIT_URL"]),
        ],
        build: &[("url", &["BUILD_URL"]), ("build", &["BUILD_NUMBER"]), ("actor", &["BUILD_USER_ID", "CHANGE_AUTHOR"])],
    },
];

/// Returns the `git` and `ci` fields of `POST /v3/deploy`, omitting empty ones. CI variables override the work tree.
pub(crate) fn detect(var: &dyn Fn(&str) -> Option<String>, directory: &Path) -> Map<String, Value> {
    let var = |name: &str| var(name).filter(|it| !it.trim().is_empty());
    let mut git = read_work_tree(directory);
    let mut build = Map::new();
    if let Some(ci) = CI_SYSTEMS.iter().find(|it| var(it.marker).is_some()) {
        let reported = |facts: &[(&'static str, &[&str])]| -> Vec<(String, Value)> {
            let fact = |(name, vars): &(&'static str, &[&str])| {
                let text = vars.iter().find_map(|it| var(it))?;
                Some(((*name).to_owned(), Value::String(normalize(name, &text)?)))
            };
            facts.iter().filter_map(fact).collect()
        };
        git.extend(reported(ci.git));
        git.extend(github_pr(&var).map(|it| ("pr".to_owned(), it.into())));
        build.extend(reported(ci.build));
        if let (Some(server), Some(repo), Some(run)) =
            (var("GITHUB_SERVER_URL"), var("GITHUB_REPOSITORY"), var("GITHUB_RUN_ID"))
        {
            build.entry("url").or_insert_with(|| format!("{server}/{repo}/actions/runs/{run}").into());
        }
    }
    let parts = [("git", git), ("ci", build)].into_iter().filter(|(_, it)| !it.is_empty());
    parts.map(|(name, it)| (name.to_owned(), Value::Object(it))).collect()
}

/// Reads the pull request number from GitHub's event file. After a merge no variable has it, because the ref is the
/// base branch.
fn github_pr(var: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let event = fs::read(var("GITHUB_EVENT_PATH")?).ok()?;
    let event: Value = serde_json::from_slice(&event).ok()?;
    event["pull_request"]["number"].as_u64().map(|it| it.to_string())
}

/// Normalizes a field's value. Returns `None` if it is empty.
fn normalize(name: &str, text: &str) -> Option<String> {
    let text = text.trim();
    let tidied = match name {
        "pr" => {
            // Either a number, a URL that ends in one, or `false` if there is no pull request.
            let number = text.split('/').rev().find(|it| !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit()));
            return number.map(str::to_owned);
        }
        "subject" => text.lines().next().unwrap_or_default().to_owned(),
        "branch" => text.strip_prefix("origin/").unwrap_or(text).to_owned(),
        "repo" | "url" => without_password(text),
        _ => text.to_owned(),
    };
    Some(tidied).filter(|it| !it.is_empty())
}

/// Removes credentials from a URL, because versions are widely readable.
fn without_password(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let end = rest.find('/').unwrap_or(rest.len());
    let host = rest[..end].rsplit('@').next().unwrap_or_default();
    format!("{scheme}://{host}{}", &rest[end..])
}

/// Returns the checkout of the work tree that contains `directory`.
fn read_work_tree(directory: &Path) -> Map<String, Value> {
    let mut facts = Map::new();
    let Some(own) = directory.ancestors().find_map(|it| repository(&it.join(".git"))) else { return facts };
    let read = |path: PathBuf| fs::read_to_string(path).ok().map(|it| it.trim().to_owned());
    // Linked work trees share everything except HEAD.
    let shared = read(own.join("commondir")).map_or_else(|| own.clone(), |it| own.join(it));
    let Some(head) = read(own.join("HEAD")) else { return facts };
    let sha = match head.strip_prefix("ref: ") {
        None => Some(head),
        Some(name) => {
            facts.insert("branch".to_owned(), name.strip_prefix("refs/heads/").unwrap_or(name).into());
            let packed = || {
                let all = read(shared.join("packed-refs"))?;
                all.lines().find_map(|it| it.strip_suffix(name)?.strip_suffix(' ').map(str::to_owned))
            };
            read(shared.join(name)).or_else(packed)
        }
    };
    if let Some(sha) = sha.filter(|it| it.len() >= 40 && it.bytes().all(|it| it.is_ascii_hexdigit())) {
        facts.extend(subject(&own, &sha).map(|it| ("subject".to_owned(), it.into())));
        facts.insert("sha".to_owned(), sha.into());
    }
    let remote = read(shared.join("config")).and_then(|it| origin_url(&it));
    facts.extend(remote.map(|it| ("repo".to_owned(), without_password(&it).into())));
    facts
}

/// Returns the root of the work tree that contains `directory`, and the URL of its `origin` remote without credentials.
pub(crate) fn origin(directory: &Path) -> Option<(&Path, String)> {
    let (root, own) = directory.ancestors().find_map(|it| Some((it, repository(&it.join(".git"))?)))?;
    let shared = fs::read_to_string(own.join("commondir")).map_or_else(|_| own.clone(), |it| own.join(it.trim()));
    let url = origin_url(&fs::read_to_string(shared.join("config")).ok()?)?;
    Some((root, without_password(&url)))
}

/// Resolves `.git`, which is a directory or a file that points to one.
fn repository(path: &Path) -> Option<PathBuf> {
    if path.is_dir() {
        return Some(path.to_owned());
    }
    let text = fs::read_to_string(path).ok()?;
    Some(path.parent()?.join(text.trim().strip_prefix("gitdir: ")?))
}

/// Returns a commit's subject, if `git` is installed.
fn subject(repository: &Path, sha: &str) -> Option<String> {
    let text = git(repository, &["--git-dir", ".", "cat-file", "commit", sha])?;
    let (_, message) = text.split_once("\n\n")?;
    normalize("subject", message)
}

/// Runs git in a directory and returns its output on success.
pub(crate) fn git(directory: &Path, args: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    git.arg("-C").arg(directory).args(args).stdin(Stdio::null()).stderr(Stdio::null());
    let output = git.output().ok().filter(|it| it.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the URL of the `origin` remote.
fn origin_url(config: &str) -> Option<String> {
    let lines = config.lines().map(str::trim).skip_while(|it| *it != r#"[remote "origin"]"#).skip(1);
    let own = lines.take_while(|it| !it.starts_with('['));
    own.filter_map(|it| it.split_once('=')).find(|(key, _)| key.trim() == "url").map(|(_, url)| url.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const SHA: &str = "4be1a0de4be1a0de4be1a0de4be1a0de4be1a0de";

    fn of_ci(vars: &[(&str, &str)]) -> Value {
        let var = |name: &str| vars.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
        Value::Object(detect(&var, Path::new("/nowhere")))
    }

    #[test]
    fn detects_commit_and_build_in_each_ci() {
        let ci = [("CIRCLECI", "true"), ("CIRCLE_SHA1", SHA), ("CIRCLE_BRANCH", "main"), ("CIRCLE_BUILD_NUM", "8812")];
        let pr = [("CIRCLE_PULL_REQUEST", "https://github.example/pay/api/pull/1423"), ("CIRCLE_USERNAME", "ada")];
        assert_eq!(
            of_ci(&[&ci[..], &pr].concat()),
            json!({ "git": { "sha": SHA, "branch": "main", "pr": "1423" }, "ci": { "build": "8812", "actor": "ada" } })
        );
        let ci = [
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_SHA", SHA),
            ("GITHUB_HEAD_REF", ""),
            ("GITHUB_REF_NAME", "main"),
            ("GITHUB_SERVER_URL", "https://github.example"),
            ("GITHUB_REPOSITORY", "pay/api"),
            ("GITHUB_RUN_ID", "7"),
        ];
        assert_eq!(
            of_ci(&ci),
            json!({
                "git": { "sha": SHA, "branch": "main", "repo": "pay/api" },
                "ci": { "url": "https://github.example/pay/api/actions/runs/7" },
            })
        );
        let ci = [("GITLAB_CI", "true"), ("CI_COMMIT_TITLE", "Pay twice"), ("CI_JOB_URL", "https://ci.example/1")];
        assert_eq!(of_ci(&ci), json!({ "git": { "subject": "Pay twice" }, "ci": { "url": "https://ci.example/1" } }));
        let ci = [("BUILDKITE", "true"), ("BUILDKITE_PULL_REQUEST", "false"), ("BUILDKITE_MESSAGE", "One\n\ntwo")];
        assert_eq!(of_ci(&ci), json!({ "git": { "subject": "One" } }));
        let ci = [("JENKINS_URL", "x"), ("GIT_BRANCH", "origin/main"), ("GIT_URL", "https://ada:pw@git.example/pay")];
        assert_eq!(of_ci(&ci), json!({ "git": { "branch": "main", "repo": "https://git.example/pay" } }));
        assert_eq!(of_ci(&[("GIT_COMMIT", SHA)]), json!({}), "GIT_COMMIT alone does not identify Jenkins");
    }

    #[test]
    fn detects_closed_github_pull_request() {
        let event = tempfile::NamedTempFile::new().unwrap();
        fs::write(&event, r#"{ "action": "closed", "pull_request": { "number": 1423, "merged": true } }"#).unwrap();
        let path = event.path().to_str().unwrap();
        let ci = [("GITHUB_ACTIONS", "true"), ("GITHUB_REF", "refs/heads/main"), ("GITHUB_EVENT_PATH", path)];
        assert_eq!(of_ci(&ci), json!({ "git": { "pr": "1423" } }));
    }

    #[test]
    fn reads_checkout_from_work_tree() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        write(".git/HEAD", "ref: refs/heads/pay/twice\n");
        write(".git/packed-refs", &format!("# pack-refs with: peeled\n{SHA} refs/heads/pay/twice\n"));
        write(
            ".git/config",
            "[core]\n\tbare = false\n[remote \"origin\"]\n\turl = https://x:token@git.example/pay.git\n",
        );
        write("deploy/web.json", "{}");
        let inside = root.path().join("deploy");
        let git = json!({ "sha": SHA, "branch": "pay/twice", "repo": "https://git.example/pay.git" });
        assert_eq!(Value::Object(read_work_tree(&inside)), git);

        write(".git/refs/heads/pay/twice", "1111111111111111111111111111111111111111\n");
        assert_eq!(read_work_tree(&inside)["sha"], "1111111111111111111111111111111111111111");
        write(".git/worktrees/other/HEAD", SHA);
        write(".git/worktrees/other/commondir", "../..");
        write("other/.git", &format!("gitdir: {}", root.path().join(".git/worktrees/other").display()));
        let other = read_work_tree(&root.path().join("other"));
        assert_eq!((&other["sha"], other.get("branch")), (&json!(SHA), None));
        assert_eq!(other["repo"], "https://git.example/pay.git");
    }
}
