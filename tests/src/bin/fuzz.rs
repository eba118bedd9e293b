//! libFuzzer entry point for the [`tests::fuzz`] target named in `TARGET`. `scripts/fuzz` builds and runs it.

#![no_main]

use std::sync::LazyLock;
use tests::fuzz::Target;

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("TARGET").unwrap_or_default();
    Target::named(&name).unwrap_or_else(|| panic!("unknown target '{name}'; see tests/src/fuzz.rs for the list"))
});

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| (TARGET.read)(bytes));
