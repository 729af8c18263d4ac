//! The commit that `coracle version` names, and a link setting of the profile `release`.

#[path = "commit/find.rs"]
mod commit;

use std::env;
use std::path::Path;
use std::process::Command;

/// Names the commit, for packagers who build from a copy of the files.
const COMMIT_VARIABLE: &str = "CORACLE_BUILD_COMMIT";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=SOURCE_COMMIT={}", source_commit().as_deref().unwrap_or("unknown"));
    if env::var("OPT_LEVEL").as_deref() == Ok("s") && loads_packed_relocations() {
        println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    }
}

fn source_commit() -> Option<String> {
    println!("cargo::rerun-if-env-changed={COMMIT_VARIABLE}");
    let given = env::var(COMMIT_VARIABLE).unwrap_or_default();
    if commit::is_id(&given) {
        return Some(given);
    }
    if !given.is_empty() {
        println!("cargo::error={COMMIT_VARIABLE} is {given:?}: give 7 to 64 hexadecimal digits");
        return None;
    }
    // The script runs in the crate's directory. Relative paths stay valid if the tree is moved.
    let found = commit::Commit::from_tree(Path::new(".."));
    for input in &found.inputs {
        println!("cargo::rerun-if-changed={}", input.display());
    }
    found.id
}

/// True for a build for this host, if it has glibc 2.36 or later. Unpacked, every start reads 4 MB of relocations.
fn loads_packed_relocations() -> bool {
    let output = Command::new("getconf").arg("GNU_LIBC_VERSION").output();
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    let minor = text.ok().and_then(|text| text.trim().split('.').nth(1)?.parse::<u32>().ok());
    env::var("TARGET") == env::var("HOST")
        && env::var("CARGO_CFG_TARGET_ENV").as_deref() == Ok("gnu")
        && minor >= Some(36)
}
