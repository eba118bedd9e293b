//! Tests of the plans for Dockerfiles.

use super::*;

const STAGES: &str = "\
# syntax=docker/dockerfile:1
ARG VERSION=3 SUFFIX
FROM --platform=$BUILDPLATFORM python:${VERSION}${SUFFIX:+-$SUFFIX} as Build
VOLUME /data
RUN --mount=type=cache,target=/cache --mount=type=secret,id=token one \\
  # a comment

  && two
FROM unused
RUN --mount=type=ssh test
FROM scratch
COPY --link --from=build --chown=1:1 /a /b
COPY --from=tools:1 /c /d
CMD [\"a\"]
ENTRYPOINT [\"b\"]
";

fn plan(text: &str) -> Result<Plan, Error> {
    let args = [("SUFFIX".to_owned(), "slim".to_owned())].into();
    Plan::new(&BuildRequest { dockerfile: text.to_owned(), args, ..BuildRequest::default() }, "arm64")
}

#[test]
fn plans_only_the_stages_that_the_target_needs() {
    let plan = plan(STAGES).unwrap();
    assert_eq!(plan.images(), ["python:3-slim", "tools:1"].into());
    let [build, last] = &plan.stages[..] else { panic!("{plan:?}") };
    let Action::Run(run) = &build.steps[0].action else { panic!("VOLUME must come last: {build:?}") };
    assert_eq!((build.steps[0].line, &*run.command[0], run.mounts.len()), (5, "one   && two", 2));
    let (command, from, paths) = ("COPY --chown=1:1".to_owned(), Some(Source::Stage(0)), "/a /b".to_owned());
    assert_eq!(last.steps[0].action, Action::Copy { command, from, mode: None, paths });
    assert_eq!(last.steps[3].action, Action::Configure("ENTRYPOINT [\"b\"]\nCMD [\"a\"]".to_owned()));
}

#[test]
fn volume_keeps_the_value_of_its_variable() {
    assert_eq!(plan("FROM a\nVOLUME $A\nENV A=/b").unwrap().stages[0].steps[0].text, "VOLUME $A");
}

#[test]
fn file_from_windows_gives_the_same_plan() {
    let saved = format!("\u{feff}{}", STAGES.trim_end().replace('\n', " \r\n"));
    assert_eq!(plan(&saved).unwrap().stages, plan(STAGES).unwrap().stages);
}

#[test]
fn here_documents_are_not_instructions() {
    for (text, script) in [
        ("<<-EOF\n\tFROM x\n\tEOF", "FROM x\n"),
        ("cat <<'A' >f\n# b\nA", "cat <<'A' >f\n# b\nA\n"),
        ("echo 'a <<b' <<<c", "echo 'a <<b' <<<c"),
    ] {
        let run = Run { command: vec![script.to_owned()], needs_shell: true, ..Run::default() };
        assert_eq!(plan(&format!("FROM a\nRUN {text}")).unwrap().stages[0].steps[0].action, Action::Run(run));
    }
}

#[test]
fn refuses_what_would_reach_beyond_the_container() {
    for line in [
        "ADD https://files.test/a /a",
        "ADD $URL /a",
        r#"ADD ["http\u003a//files.test", "/a b"]"#,
        "ONBUILD RUN true",
        "RUN --network=host true",
        "RUN --security=insecure true",
        "RUN --mount=target=/src true",
        "COPY --'from'=other /a /a",
        "COPY --chown=a' b' --from=other /a /a",
        "COPY --from=0 /a /a",
        "COPY --from=../containers /a /a",
        "FROM --platform=linux/amd64 b",
        "ENV A=1\rRUN true",
    ] {
        assert!(matches!(plan(&format!("FROM a\n{line}")), Err(Error::Line { line: 2, .. })), "{line}");
    }
}

#[test]
fn expands_variables_within_limits() {
    let variables = [("A", "1"), ("EMPTY", "")].map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let word = r#""$A's"'$A'\$A${EMPTY:-${B-x}}${EMPTY-y}${B:+z}"#;
    assert_eq!(expand(word, &variables).unwrap(), "1's$A$Ax");
    for word in ["${A%1}", "\"a", &"${B:-".repeat(100_000)] {
        assert!(expand(word, &variables).is_err());
    }
    let error = plan(&format!("ARG A=a\n{}FROM a", "ARG A=$A$A\n".repeat(60))).unwrap_err();
    assert!(error.to_string().contains("128 KiB"), "{error}");
}

#[test]
fn no_edit_passes_a_command_to_dockers_builder() {
    let pieces =
        ["\n", "\\", "\r", " ", "\"", "'", "#", "é", "${", "<<A", "\nA\n", "--", "RUN x", "ONBUILD ", "\u{85}"];
    let (mut random, mut n_accepted) = (fastrand::Rng::with_seed(1), 0);
    for _ in 0..5_000 {
        let mut text = STAGES.to_owned();
        for _ in 0..3 {
            let at = text.floor_char_boundary(random.usize(..text.len()));
            text.insert_str(at, random.choice(pieces).unwrap());
        }
        let Ok(plan) = plan(&text) else { continue };
        n_accepted += 1;
        for step in plan.stages.iter().flat_map(|stage| &stage.steps) {
            if let Action::Configure(passed) | Action::Copy { paths: passed, .. } = &step.action {
                assert!(passed.lines().skip(1).all(|line| line.starts_with("CMD ")), "{text}");
            }
        }
    }
    assert!(n_accepted > 500, "{n_accepted}");
}
