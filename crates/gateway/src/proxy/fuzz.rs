//! Fuzz targets for the gateway's own parsers, with hyper and h2 as the reference.
//!
//! Each byte of an input's first line is the size of one read, and the sizes repeat. The rest is what the peer sends.
//! A target panics if the result depends on those sizes, or differs from the reference's.

mod hpack;
mod message;
mod pipe;
mod requests;
mod responses;

/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The name of the target and of its directory in `tests/corpus`.
    pub name: &'static str,
    check: fn(&[u8], &[usize]),
}

/// All targets.
pub const TARGETS: [Target; 3] = [
    // Pipelined requests from a client.
    target("http1-request", requests::check),
    // An app's response to GET and to HEAD.
    target("http1-response", responses::check),
    // The frames from an HTTP/2 client, through the filter that replaces paths.
    target("hpack", hpack::check),
];

impl Target {
    /// Runs the target on one input.
    pub fn run(&self, input: &[u8]) {
        let mut parts = input.splitn(2, |byte| *byte == b'\n');
        let sizes: Vec<_> = parts.next().unwrap_or_default().iter().map(|size| usize::from(*size).max(1)).collect();
        (self.check)(parts.next().unwrap_or_default(), &sizes);
    }
}

const fn target(name: &'static str, check: fn(&[u8], &[usize])) -> Target {
    Target { name, check }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn corpus_replays_without_findings() {
        for target in TARGETS {
            let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/corpus").join(target.name);
            let files: Vec<_> = directory.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
            assert!(!files.is_empty(), "the corpus of {} is empty", target.name);
            for file in files {
                println!("{}", file.display());
                target.run(&std::fs::read(file).unwrap());
            }
        }
    }
}
