//! The question whether the previous binary takes some flags.

use std::path::Path;

use local::process;

use super::report::Saved;

/// Only these words of a released binary tell an unknown flag from a refused value, which must not be dropped.
const UNKNOWN_FLAG: &str = "unexpected argument";

/// False if it does not know one of the flags in `words`. Any other refusal is an error.
pub fn takes(data_dir: &Path, role: &str, words: &[String]) -> anyhow::Result<bool> {
    let binary = Saved::of(data_dir).binary;
    match process::output(process::coracle(&binary, &[role]).args(words).arg("--help")) {
        Ok(_) => Ok(true),
        Err(error) if error.to_string().contains(UNKNOWN_FLAG) => Ok(false),
        Err(error) => Err(error.context("the previous release refuses this host's settings")),
    }
}
