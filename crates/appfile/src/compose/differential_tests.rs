//! Compares the importer with `docker-compose config` on generated projects.
//!
//! Set `EKIDEN_COMPOSE_SEEDS` to try more seeds than the default.

use super::{Import, ImportContext, KeyOutcome, SecretSource, import};
use crate::Overrides;
use crate::input;
use serde_json::{Map, Value, json};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

const ENVIRONMENT: [(&str, &str); 3] = [("SHELL_VAR", "from shell"), ("EMPTY", ""), ("BOTH", "shell wins")];

const DOTENV: &str = "A=a\nBOTH=file loses\nDB_PASSWORD='p$w \"1\"'\nLINES=\"x\\ny\\n\"\nFLAG=Yes\nB=${A}b\n";

const SHARED: &str = "\
x-env: &env { MODE: queue, DB_PASSWORD: '${DB_PASSWORD}', K: shared }
x-more: &more { K: more, TOKEN: $A }
x-base: &base { tty: true, labels: [a=base], environment: *env }
services:
  base: { image: base, command: serve, init: on, environment: [K=base, BASE=$B], labels: { a: b }, extra_hosts: ['h:10.0.0.9'] }
";

/// Pieces of strings, separated by `¦`.
const TEMPLATES: &str = "a¦b c¦ ¦$A¦${B}¦$BOTH¦$UNSET¦$SHELL_VAR¦$DB_PASSWORD¦$LINES¦$$¦$¦$(x)¦${UNSET:-d}¦${EMPTY:-e}¦\
    ${EMPTY-f}¦${A:+g}¦${UNSET+h}¦${UNSET:-${A}}¦${A:?no}¦${UNSET:-{x}}¦${COMPOSE_PROJECT_NAME}¦{¦}¦:¦=¦#¦ü¦\n¦'¦\"¦\\";
const COMMANDS: &str =
    "a¦b¦ ¦ ¦ ¦'c d'¦\"e f\"¦''¦\\'¦\\ ¦\\n¦\"\\\"\\t\"¦'\\'¦#g¦$A¦$$B¦$$(h i)¦`j k`¦\t¦\n¦--l=2¦2¦>¦ && ¦'¦(";
const ENV_VALUES: &str = "a¦b c¦ #d¦#¦$A¦${K}¦${INLINE}¦$$¦;e¦&¦=¦:¦\\n¦\\\\¦\\$A¦\\\"¦\\'¦\\0101¦`f`¦ü¦\t¦${UNSET:-g}";
const SCALARS: &str =
    "1.10¦1.0¦017¦089¦0x1F¦1_000¦1e3¦1e7¦+1¦.5¦True¦FALSE¦yes¦no¦on¦~¦null¦22:22¦'010'¦!!str 1.50¦a b";
const BOOLEANS: &str = "true¦false¦True¦yes¦no¦Y¦n¦on¦OFF¦'true'¦\"False\"¦$FLAG¦${UNSET:-off}";

/// A seeded generator (SplitMix64).
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }

    fn pick(&mut self, choices: &'static str) -> &'static str {
        let choices: Vec<&str> = choices.split('¦').collect();
        choices[self.below(choices.len())]
    }

    fn join(&mut self, pieces: &'static str, most: usize) -> String {
        (0..self.below(most + 1)).map(|_| self.pick(pieces)).collect()
    }

    /// A list of `NAME=value` or a map.
    fn pairs(&mut self, names: &'static str) -> String {
        let is_list = self.below(2) == 0;
        let mut text = String::new();
        if !is_list && self.below(3) == 0 {
            let _ = write!(text, "\n      <<: {}", self.pick("*env¦[*env, *more]¦[*more, *env]"));
        }
        for (index, name) in names.split(' ').enumerate() {
            let value = self.join(TEMPLATES, 4);
            let line = match (is_list, self.below(5)) {
                (_, 0) if index > 0 => continue,
                (true, 1) => format!("- {name}"),
                (true, _) => format!("- {}", json!(format!("{name}={value}"))),
                (false, 1 | 2) => format!("{name}: {}", self.pick(SCALARS)),
                (false, _) => format!("{name}: {}", json!(value)),
            };
            let _ = write!(text, "\n      {line}");
        }
        text
    }

    fn command(&mut self) -> Value {
        match self.below(4) {
            0 => json!(["run", self.join(TEMPLATES, 3)]),
            _ => json!(format!("run {}", self.join(COMMANDS, 6))),
        }
    }

    fn env_file(&mut self, is_raw: bool) -> String {
        let newline = self.pick("\n¦\r\n");
        let mut text = self.pick("¦\u{feff}").to_owned();
        for _ in 0..=self.below(5) {
            let name = self.pick("K¦A¦BOTH¦API_KEY¦discovery.type¦a-b");
            let (prefix, separator) =
                if is_raw { ("", "=") } else { (self.pick("¦¦export ¦  "), self.pick("=¦=¦ = ¦: ")) };
            let (quote, value) = (self.pick("¦'¦\""), self.join(ENV_VALUES, 4));
            let line = match self.below(8) {
                0 => format!("# {value}"),
                1 => name.to_owned(),
                _ => format!("{prefix}{name}{separator}{quote}{value}{quote}{}", self.pick("¦¦ ¦ # comment")),
            };
            text.extend([&line, newline]);
        }
        text
    }

    /// Returns a service's YAML, and writes its env file to `dir`.
    fn service(&mut self, name: &str, dir: &Path) -> String {
        let is_raw = self.below(5) == 0;
        std::fs::write(dir.join(format!("{name}.env")), self.env_file(is_raw)).unwrap();
        let keys = [
            self.pick("<<: *base¦extends: base¦extends: { service: base }").to_owned(),
            format!("environment:{}", self.pairs("INLINE K A DB_PASSWORD a:b")),
            format!("labels:{}", self.pairs("a b.c d:e")),
            if is_raw {
                format!("env_file: [{{ path: {name}.env, format: raw }}]")
            } else {
                format!("env_file: {name}.env")
            },
            format!("command: {}", self.command()),
            format!("entrypoint: {}", self.command()),
            format!("{}: {}", self.pick("tty¦init¦read_only"), self.pick(BOOLEANS)),
            format!("healthcheck: {{ test: {} }}", json!(["CMD-SHELL", format!("check {}", self.join(TEMPLATES, 3))])),
            format!(
                "extra_hosts: {}",
                self.pick("['a:10.0.0.1', 'b=::1']¦['c=[::2]', 'd:::3']¦{ e: [10.0.0.2, '::4'] }")
            ),
            format!(
                "ports: {}",
                self.pick("[80, '53:53/UDP']¦['127.0.0.1:8-9:18-19']¦[{ target: 81, published: '1' }]")
            ),
        ];
        let mut text = format!("  {name}:\n    image: {name}\n");
        for key in keys.iter().filter(|_| self.below(2) == 0) {
            let _ = writeln!(text, "    {key}");
        }
        text
    }
}

fn run_importer(dir: &Path, bytes: &[u8]) -> Option<Import> {
    let around = ImportContext {
        file: "compose.yaml",
        dir,
        output_dir: dir,
        name: None,
        profiles: &[],
        env_files: &[],
        secret_names: &[],
        plain_names: &[],
        import_command: "",
        read_tree: &|_| Err(std::io::ErrorKind::NotFound.into()),
        var: &|name| ENVIRONMENT.iter().find(|it| it.0 == name).map(|it| it.1.to_owned()),
        read: &|path| std::fs::read(path),
    };
    let import = import(&input::decode(bytes).text, &around).ok()?;
    import.remarks.iter().all(|it| it.outcome < KeyOutcome::Skipped).then_some(import)
}

fn run_compose(program: &Path, dir: &Path, bytes: &[u8]) -> Result<Value, String> {
    std::fs::write(dir.join("compose.yaml"), bytes).unwrap();
    let mut command = Command::new(program);
    command.args(["config", "--format", "json"]).current_dir(dir).env_clear().envs(ENVIRONMENT).env("HOME", dir);
    let output = command.output().unwrap();
    // Compose doubles every `$` so that its output can be read again.
    let config = serde_json::from_str(&String::from_utf8_lossy(&output.stdout).replace("$$", "$"));
    config.map_err(|_| String::from_utf8_lossy(&output.stderr).into_owned())
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn sorted(values: impl Iterator<Item = String>) -> Vec<String> {
    let mut values: Vec<_> = values.collect();
    values.sort();
    values
}

/// What a container gets according to Compose.
fn summarize_service(service: &Value) -> Value {
    let is_set = |it: &(&String, &Value)| !it.1.is_null();
    let port = |it: &Value| format!("{}/{}", it["target"], it["protocol"]);
    json!({
        "env": entries(&service["environment"]).filter(is_set).map(|it| (it.0.clone(), it.1.clone())).collect::<Map<_, _>>(),
        "labels": service["labels"],
        "has_entrypoint": !service["entrypoint"].is_null(),
        "argv": items(&service["entrypoint"]).chain(items(&service["command"])).collect::<Vec<_>>(),
        "flags": [service["tty"] == true, service["init"] == true, service["read_only"] == true],
        "health": service["healthcheck"]["test"][1],
        "hosts": sorted(items(&service["extra_hosts"]).map(|it| it.as_str().unwrap().replace('=', ":"))),
        "ports": sorted(items(&service["ports"]).map(port)),
    })
}

/// What a container gets according to the app file and the secrets.
fn summarize_app(app: &Value, import: &Import) -> Value {
    let parameters = |key: &'static str| {
        let matching = items(&app["container"]["docker"]["parameters"]).filter(move |it| it["key"] == key);
        matching.map(|it| it["value"].as_str().unwrap().to_owned())
    };
    let resolve = |(name, value): (&String, &Value)| {
        let secret = import.secrets.iter().find(|it| value["secret"] == *it.name).map(|it| &it.source);
        (name.clone(), if let Some(SecretSource::Text(text)) = secret { json!(text) } else { value.clone() })
    };
    let labels: Map<_, _> = entries(&app["labels"])
        .filter(|it| !it.0.starts_with("EKIDEN_"))
        .map(|it| (it.0.clone(), it.1.clone()))
        .collect();
    let port = |it: &Value| format!("{}/{}", it["containerPort"], it.get("protocol").unwrap_or(&json!("tcp")));
    json!({
        "env": entries(&app["env"]).map(resolve).collect::<Map<_, _>>(),
        "labels": (!labels.is_empty()).then_some(labels),
        "has_entrypoint": parameters("entrypoint").count() > 0,
        "argv": parameters("entrypoint").map(Value::from).chain(items(&app["args"]).cloned()).collect::<Vec<_>>(),
        "flags": [app["tty"] == true, parameters("init").eq(["true"]), parameters("read-only").eq(["true"])],
        "health": app["healthChecks"][0]["command"]["value"],
        "hosts": sorted(parameters("add-host")),
        "ports": sorted(items(&app["container"]["portMappings"]).map(port)),
    })
}

fn compare(program: &Path, seed: u64) {
    let mut random = Random(seed);
    let dir = tempfile::Builder::new().prefix("project").tempdir().unwrap();
    let dir = dir.path();
    std::fs::write(dir.join(".env"), DOTENV).unwrap();
    let describe = |name: &str, yaml: &str| {
        let env_file = std::fs::read_to_string(dir.join(format!("{name}.env"))).unwrap();
        format!("seed {seed}\n{yaml}{name}.env: {env_file:?}")
    };
    // One invalid service would hide the others, so those that the importer rejects are tried alone.
    let services = (0..20).map(|it| format!("s{it}")).map(|name| (random.service(&name, dir), name));
    let (accepted, rejected): (Vec<_>, Vec<_>) =
        services.partition(|it| run_importer(dir, format!("{SHARED}{}", it.0).as_bytes()).is_some());
    assert!(accepted.len() > rejected.len(), "seed {seed}: most generated services are valid");
    for (yaml, name) in rejected.iter().take(2) {
        let config = run_compose(program, dir, format!("{SHARED}{yaml}").as_bytes());
        assert!(config.is_err(), "only Compose accepts this: {}", describe(name, yaml));
    }

    let text = accepted.iter().fold(SHARED.to_owned(), |text, it| text + &it.0);
    let bytes: Vec<u8> = match seed % 4 {
        0 => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        1 => format!("\u{feff}{}", text.replace('\n', "\r\n")).into(),
        _ => text.clone().into(),
    };
    let config = run_compose(program, dir, &bytes).unwrap_or_else(|err| panic!("seed {seed}: {err}\n{text}"));
    let import = run_importer(dir, &bytes).unwrap();
    assert!(import.diagnostics.is_empty(), "seed {seed}: {:?}\n{}", import.diagnostics, import.text);
    let (apps, _) = crate::read(&import.text, &Overrides::default());
    assert_eq!(apps.len(), accepted.len() + 1);
    for (app, (yaml, name)) in apps[1..].iter().zip(&accepted) {
        let ours = summarize_app(&app.definition.to_json(), &import);
        for (key, expected) in entries(&summarize_service(&config["services"][name])) {
            assert_eq!(&ours[key], expected, "{key} differs: {}", describe(name, yaml));
        }
    }
}

#[test]
fn generated_projects_match_compose() {
    // The rules change in small ways between versions. The build that `scripts/setup` installs calls itself `dev`.
    let is_recent = |program: &Path| {
        let output =
            Command::new(program).args(["version", "--short"]).output().map(|it| it.stdout).unwrap_or_default();
        let version = String::from_utf8_lossy(&output);
        let numbers: Vec<u32> = version.split('.').map_while(|it| it.parse().ok()).collect();
        version.trim() == "dev" || numbers >= vec![5, 5]
    };
    let path = std::env::var_os("PATH").unwrap_or_default();
    let Some(program) = std::env::split_paths(&path).map(|it| it.join("docker-compose")).find(|it| is_recent(it))
    else {
        test_skip::skip("docker-compose 5.5 or later is not on PATH: run scripts/setup compose");
        return;
    };
    let seeds = std::env::var("EKIDEN_COMPOSE_SEEDS").map_or(6, |it| it.parse().unwrap());
    for seed in 0..seeds {
        compare(&program, seed);
    }
}
