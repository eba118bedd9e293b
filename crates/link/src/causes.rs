//! Formats an error with its chain of causes.

use std::error::Error;

/// Formats an error and its causes, outermost first. Skips a cause whose text is already included.
pub fn with_causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let more = error.to_string();
        if !text.contains(&more) {
            text = format!("{text}: {more}");
        }
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    struct Layer(&'static str, #[source] Option<Box<Self>>);

    #[test]
    fn includes_each_cause_once() {
        let layer = |text, cause| Some(Box::new(Layer(text, cause)));
        let error = Layer(
            "request failed",
            layer("TLS error: unknown issuer", layer("unknown issuer", layer("expired", None))),
        );
        assert_eq!(with_causes(&error), "request failed: TLS error: unknown issuer: expired");
    }
}
