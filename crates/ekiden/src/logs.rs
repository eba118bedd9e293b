//! Daemon logging: text or JSON lines on stderr, with levels that can be changed at run time.

use crate::config::{LogConfig, LogFormat};
use api::shared::logging::{Level, Logging};
use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, IsTerminal, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

/// The name of the default logger.
const ROOT: &str = "ROOT";

/// A dependency whose logs may contain tokens. It can be enabled only at startup.
const SENSITIVE_LOGGER: &str = "rustify";

/// Writes to stderr and ignores errors, so that the daemon survives a closed log pipe.
#[derive(Clone, Copy)]
struct Stderr;

impl Write for Stderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let _ = io::stderr().write_all(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Stderr {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        *self
    }
}

/// Installs the logger and a panic hook. Returns a handle for changing levels.
pub(crate) fn start(config: LogConfig) -> Arc<dyn Logging> {
    let color = io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|it| it.is_empty());
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(config.filter)
        .with_writer(Stderr)
        .with_ansi(color)
        // It reports its own errors with a macro that can panic.
        .log_internal_errors(false);
    let (started, reload): (_, Reload) = match config.format {
        LogFormat::Text => {
            let subscriber = subscriber.with_filter_reloading();
            let handle = subscriber.reload_handle();
            let reload = move |it| handle.reload(it).map_err(|err| err.to_string());
            (tracing::subscriber::set_global_default(subscriber.finish()), Box::new(reload))
        }
        LogFormat::Json => {
            let subscriber = subscriber.json().flatten_event(true).with_filter_reloading();
            let handle = subscriber.reload_handle();
            let reload = move |it| handle.reload(it).map_err(|err| err.to_string());
            (tracing::subscriber::set_global_default(subscriber.finish()), Box::new(reload))
        }
    };
    debug_assert!(started.is_ok(), "logging is initialized only once");
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        tracing::error!(thread = thread.name().unwrap_or("unnamed"), "this is a bug in Ekiden: {panic}");
    }));
    Arc::new(Levels::new(config.directives, reload))
}

/// Replaces the active filter.
type Reload = Box<dyn Fn(EnvFilter) -> Result<(), String> + Send + Sync>;

/// The configured log levels and their overrides. Clones share state.
#[derive(Clone)]
struct Levels(Arc<Inner>);

struct Inner {
    configured: String,
    reload: Reload,
    changed: Mutex<BTreeMap<String, Change>>,
}

/// A level set at run time.
#[derive(Clone, Copy)]
struct Change {
    level: Level,
    /// Distinguishes this override from earlier ones of the same logger, which may expire later.
    number: u64,
}

impl Levels {
    fn new(configured: String, reload: Reload) -> Self {
        Self(Arc::new(Inner { configured, reload, changed: Mutex::default() }))
    }

    fn changed(&self) -> MutexGuard<'_, BTreeMap<String, Change>> {
        self.0.changed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Rebuilds the filter. Later directives override earlier ones.
    fn apply(&self, changed: &BTreeMap<String, Change>) -> Result<(), String> {
        let mut directives = self.0.configured.clone();
        for (logger, change) in changed {
            let level = change.level.name();
            let directive = if logger == ROOT { level.to_owned() } else { format!("{logger}={level}") };
            directives = format!("{directives},{directive}");
        }
        let filter = EnvFilter::try_new(&directives).map_err(|err| err.to_string())?;
        (self.0.reload)(filter)
    }

    /// Reverts an override unless a newer one replaced it.
    fn revert(&self, logger: &str, number: u64) {
        let mut changed = self.changed();
        if changed.get(logger).is_some_and(|it| it.number == number) {
            changed.remove(logger);
            match self.apply(&changed) {
                Ok(()) => tracing::info!(logger, "restored the configured log level"),
                Err(why) => tracing::warn!(logger, why, "cannot restore the configured log level"),
            }
        }
    }
}

impl fmt::Debug for Levels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Levels").field(&self.0.configured).finish()
    }
}

impl Logging for Levels {
    fn levels(&self) -> BTreeMap<String, String> {
        let mut levels = BTreeMap::from([(ROOT.to_owned(), Level::Error.name().to_owned())]);
        for directive in self.0.configured.split(',').map(str::trim).filter(|it| !it.is_empty()) {
            match directive.split_once('=') {
                Some((logger, level)) => levels.insert(logger.to_owned(), level.to_lowercase()),
                None if Level::parse(directive).is_some() => levels.insert(ROOT.to_owned(), directive.to_lowercase()),
                // A target without a level enables everything.
                None => levels.insert(directive.to_owned(), Level::Trace.name().to_owned()),
            };
        }
        levels.extend(self.changed().iter().map(|(logger, it)| (logger.clone(), it.level.name().to_owned())));
        levels
    }

    fn set(&self, logger: &str, level: Level, lasts: Option<Duration>) -> Result<(), String> {
        let is_path = logger.split("::").all(|part| {
            !part.is_empty() && part.chars().all(|it| it.is_ascii_alphanumeric() || matches!(it, '_' | '-'))
        });
        if !is_path {
            return Err(format!(
                "'{}' is not a valid logger; use a module name, such as scheduler, or {ROOT}",
                logger.escape_debug()
            ));
        }
        if logger.split("::").next() == Some(SENSITIVE_LOGGER) {
            return Err(format!(
                "logs from '{SENSITIVE_LOGGER}' may contain tokens and can only be enabled with --log"
            ));
        }
        let mut changed = self.changed();
        let number = changed.values().map(|it| it.number).max().unwrap_or(0) + 1;
        let before = changed.insert(logger.to_owned(), Change { level, number });
        if let Err(why) = self.apply(&changed) {
            match before {
                Some(before) => changed.insert(logger.to_owned(), before),
                None => changed.remove(logger),
            };
            return Err(why);
        }
        drop(changed);
        if let Some(lasts) = lasts {
            let (levels, logger) = (self.clone(), logger.to_owned());
            tokio::spawn(async move {
                tokio::time::sleep(lasts).await;
                levels.revert(&logger, number);
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the levels and the active filter.
    fn levels(configured: &str) -> (Levels, Arc<Mutex<String>>) {
        let seen = Arc::new(Mutex::new(String::new()));
        let shown = Arc::clone(&seen);
        let reload = move |it: EnvFilter| {
            *shown.lock().unwrap() = it.to_string();
            Ok(())
        };
        (Levels::new(configured.to_owned(), Box::new(reload)), seen)
    }

    fn map(of: &[(&str, &str)]) -> BTreeMap<String, String> {
        of.iter().map(|(logger, level)| ((*logger).to_owned(), (*level).to_owned())).collect()
    }

    #[test]
    fn combines_configured_levels_and_overrides() {
        let (levels, seen) = levels("info,consulrs=WARN,rustify=off");
        assert_eq!(levels.levels(), map(&[("ROOT", "info"), ("consulrs", "warn"), ("rustify", "off")]));
        levels.set("scheduler::control", Level::Debug, None).unwrap();
        levels.set("consulrs", Level::Error, None).unwrap();
        levels.set(ROOT, Level::Warn, None).unwrap();
        let expect = [("ROOT", "warn"), ("consulrs", "error"), ("rustify", "off"), ("scheduler::control", "debug")];
        assert_eq!(levels.levels(), map(&expect));
        let filter = seen.lock().unwrap().clone();
        for directive in ["scheduler::control=debug", "consulrs=error", "rustify=off", "warn"] {
            assert!(filter.split(',').any(|it| it == directive), "{directive} is in {filter}");
        }
        assert!(!filter.split(',').any(|it| it == "info"), "{filter}");
    }

    #[test]
    fn rejects_invalid_and_sensitive_loggers() {
        let (levels, seen) = levels("info");
        for bad in ["", "a b", "a=debug,b", "[span]", "a::", "rustify", "rustify::http"] {
            levels.set(bad, Level::Trace, None).expect_err(bad);
        }
        assert_eq!(seen.lock().unwrap().as_str(), "");
    }

    #[tokio::test]
    async fn temporary_override_expires() {
        let (levels, _) = levels("info");
        let moment = Some(Duration::from_millis(20));
        levels.set("api", Level::Debug, moment).unwrap();
        assert_eq!(levels.levels()["api"], "debug");
        levels.set("cluster", Level::Debug, moment).unwrap();
        levels.set("cluster", Level::Trace, None).unwrap();
        let taken_back = async {
            while levels.levels().contains_key("api") {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(10), taken_back).await.unwrap();
        levels.revert("cluster", 2);
        assert_eq!(levels.levels(), map(&[("ROOT", "info"), ("cluster", "trace")]), "a newer override is kept");
    }
}
