//! The app file that a compose file becomes, with a word where a person has something to decide.

use crate::manifest::appfile::{in_order, parse, to_yaml};
use serde_json::{Map, Value, json};
use std::fmt::Write as _;

/// Comments have so many characters on a line.
const WIDTH: usize = 116;

/// What an app has of which the compose file says nothing.
const DEFAULTS: [(&str, &str); 2] = [("cpus", "0.1"), ("mem", "512MiB")];

/// An app that is complete.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) name: String,
    pub(super) fields: Map<String, Value>,
    /// By the field above which they stand; by no name above the app.
    pub(super) words: Vec<(&'static str, String)>,
}

/// The text of the app file.
pub(super) fn write(
    source: &str,
    project: &str,
    apps: &[Written],
    import_command: Option<&str>,
    left: &[String],
) -> String {
    let mut text = String::new();
    comment(
        &mut text,
        0,
        &format!(
            "Made of {source} by `ekiden init --from`. `ekiden deploy --wait` makes it so, `ekiden help app-file` lists all that can \
             stand here."
        ),
    );
    let first = apps.first().map_or("web", |it| &it.name);
    if apps.len() > 1 {
        let what = format!(
            "\nThe apps find each other by their names, on the Docker network `{project}`, as long as they are on one machine. Where \
             there are several, have Docker make a network of that name before that spans them, or call an app by its name in \
             Consul, such as `{first}-{project}.service.consul`."
        );
        comment(&mut text, 0, &what);
    }
    if let Some(command) = import_command {
        comment(&mut text, 0, "\nSet its secrets before the first deployment:");
        let _ = writeln!(text, "#   {}", crate::text::line(command));
    }
    let _ = write!(text, "\nproject: {}\n", name(project));
    let mut defaults = json!({});
    for (name, value) in DEFAULTS {
        if apps.iter().any(|it| !it.fields.contains_key(name)) {
            defaults[name] = value.parse::<f64>().map_or_else(|_| json!(value), |it| json!(it));
        }
    }
    if defaults != json!({}) {
        comment(&mut text, 0, "Of this the compose file says nothing: `ekiden top` shows what they need.");
    }
    defaults["network"] = project.into();
    text.push_str(&to_yaml(&json!({ "defaults": defaults })));
    text.push_str("\napps:\n");
    for app in apps {
        words(&mut text, 2, app, "");
        let _ = writeln!(text, "  {}:", name(&app.name));
        for (field, value) in in_order(app.fields.clone()) {
            words(&mut text, 4, app, &field);
            text.push_str(&app_field(&field, &value));
        }
        text.push('\n');
    }
    for it in left {
        comment(&mut text, 0, it);
    }
    text.truncate(text.trim_end_matches('\n').len());
    text.push('\n');
    text
}

/// Quotes a name that YAML would read as something other than a string.
fn name(name: &str) -> String {
    let is_plain = name.starts_with(|it: char| it.is_ascii_lowercase()) && !matches!(name, "null" | "true" | "false");
    if is_plain { name.to_owned() } else { format!("\"{name}\"") }
}

/// One field of an app, indented for its place in the file.
fn app_field(field: &str, value: &Value) -> String {
    let whole = json!({ "apps": { "app": { field: value } } });
    let yaml = to_yaml(&whole);
    // A block scalar can depend on the blank lines that follow it. JSON is unambiguous wherever it stands.
    let is_stable =
        |ending: &&str| parse(&format!("{}{ending}", yaml.trim_end())).is_ok_and(|it| it.to_json() == whole);
    let endings: &[&str] = if yaml.contains(['|', '>']) { &["\n", "\n\n"] } else { &["\n"] };
    if endings.iter().all(is_stable) {
        return yaml.trim_end().split_inclusive('\n').skip(2).chain(["\n"]).collect();
    }
    let mut line = format!("    {field}: ");
    for character in value.to_string().chars() {
        if character.is_control() || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
        {
            let _ = write!(line, "\\u{:04x}", u32::from(character));
        } else {
            line.push(character);
        }
    }
    line + "\n"
}

fn words(text: &mut String, indent: usize, app: &Written, field: &str) {
    app.words.iter().filter(|it| it.0 == field).for_each(|it| comment(text, indent, &it.1));
}

/// Writes a comment over as many lines as it needs; each of its own begins one.
fn comment(text: &mut String, indent: usize, what: &str) {
    for line in what.split('\n') {
        let begin = format!("{:indent$}#", "");
        let mut width = begin.len();
        text.push_str(&begin);
        for word in line.split_whitespace() {
            if width + word.chars().count() >= WIDTH {
                let _ = write!(text, "\n{begin}");
                width = begin.len();
            }
            let _ = write!(text, " {}", crate::text::line(word));
            width += word.chars().count() + 1;
        }
        text.push('\n');
    }
}
