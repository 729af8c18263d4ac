//! A link setting of the profile `release`.

use std::env;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var("OPT_LEVEL").as_deref() == Ok("s") && loads_packed_relocations() {
        println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    }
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
