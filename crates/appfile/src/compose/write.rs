//! Writes the imported app file, with comments where the user must decide something.

use crate::{in_order, parse, to_yaml};
use serde_json::{Map, Value, json};
use std::fmt::Write as _;

/// The line width of comments.
const WIDTH: usize = 116;

/// The memory that is reserved for a service without a limit or a reservation.
const DEFAULT_MEM: &str = "128MiB";

/// A converted app.
#[derive(Debug)]
pub(super) struct ImportedApp {
    pub(super) name: String,
    pub(super) fields: Map<String, Value>,
    /// Comments, by the field that they precede. An empty name means the app itself.
    pub(super) comments: Vec<(&'static str, String)>,
}

/// Returns the text of the app file.
pub(super) fn write(
    source: &str,
    project: &str,
    apps: &[ImportedApp],
    import_command: Option<&str>,
    left: &[String],
) -> String {
    let mut text = String::new();
    comment(
        &mut text,
        0,
        &format!(
            "Generated from {source} by `ekiden init --from`. Deploy it with `ekiden deploy --wait`. See `ekiden \
             help app-file` for all keys."
        ),
    );
    if let Some(command) = import_command {
        comment(&mut text, 0, "\nSet its secrets before the first deployment:");
        let _ = writeln!(text, "#   {}", crate::text::line(command));
    }
    let _ = write!(text, "\nversion: 2\nproject: {}\n", name(project));
    let is_unlimited = apps.iter().all(|it| it.fields.contains_key("resourceLimits"));
    defaults(&mut text, apps, is_unlimited);
    text.push_str("\napps:\n");
    for app in apps {
        comments(&mut text, 2, app, "");
        let _ = writeln!(text, "  {}:", name(&app.name));
        let own = in_order(app.fields.clone()).into_iter().filter(|it| !(is_unlimited && it.0 == "resourceLimits"));
        for (field, value) in own {
            comments(&mut text, 4, app, &field);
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

/// Writes the settings that all apps share.
fn defaults(text: &mut String, apps: &[ImportedApp], is_unlimited: bool) {
    text.push_str("defaults:\n");
    let mut write = |about: &str, line: &str| {
        comment(text, 2, about);
        let _ = writeln!(text, "  {line}");
    };
    write("As in Compose, containers get neither HOST nor PORT.", "runtimeEnv: none");
    if apps.iter().any(|it| !it.fields.contains_key("mem")) {
        write("The memory to reserve. Use `ekiden top` to see actual usage.", &format!("mem: {DEFAULT_MEM}"));
    }
    if is_unlimited {
        write("As in Compose, a container may use more.", "resourceLimits: {mem: unlimited}");
    }
    if apps.len() > 1 {
        let about = "The apps reach each other by name, over TCP, through the gateway. `ekiden dev` includes it; in a \
             cluster, run `ekiden gateway` on every node.";
        write(about, "requireServiceNames: true");
    }
}

/// Quotes a name that YAML would read as something other than a string.
fn name(name: &str) -> String {
    let is_plain = name.starts_with(|it: char| it.is_ascii_lowercase()) && !matches!(name, "null" | "true" | "false");
    if is_plain { name.to_owned() } else { format!("\"{name}\"") }
}

/// Formats one field of an app, with its indentation.
fn app_field(field: &str, value: &Value) -> String {
    let whole = json!({ "apps": { "app": { field: value } } });
    let yaml = to_yaml(&whole);
    // A block scalar can depend on the blank lines that follow it. JSON is unambiguous in any position.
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

fn comments(text: &mut String, indent: usize, app: &ImportedApp, field: &str) {
    app.comments.iter().filter(|it| it.0 == field).for_each(|it| comment(text, indent, &it.1));
}

/// Writes a word-wrapped comment, keeping explicit line breaks.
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
