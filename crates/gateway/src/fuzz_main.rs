//! libFuzzer entry point for the target of `proxy::fuzz` named in `TARGET`. `scripts/fuzz` builds and runs it.
//!
//! It compiles the proxy's source itself, so that only the code that the targets reach is instrumented and optimized.

#![no_main]

#[allow(unused, unreachable_pub, clippy::pedantic, reason = "the targets use only a part, and the library is linted")]
mod proxy;

use proxy::fuzz::{TARGETS, Target};
use std::sync::LazyLock;

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("TARGET").unwrap_or_default();
    TARGETS.into_iter().find(|target| target.name == name).unwrap_or_else(|| panic!("unknown target '{name}'"))
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| TARGET.run(input));
