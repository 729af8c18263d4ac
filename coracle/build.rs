//! Link settings of the profile `release` that keep most of the binary out of memory
//! (`docs/adr/0037-hot-functions-lie-together.md`).

use std::process::Command;
use std::{env, fs};

fn main() {
    println!("cargo::rerun-if-changed=hot-functions");
    // Other profiles inline differently, so the lists do not fit them.
    if env::var("OPT_LEVEL").as_deref() != Ok("s") {
        return;
    }
    let path = env::var("OUT_DIR").expect("cargo sets it") + "/hot.ld";
    fs::write(&path, script()).expect("the build directory is writable");
    println!("cargo::rustc-link-arg-bins=-T{path}");
    if loads_packed_relocations() {
        println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    }
}

/// The first pattern that matches a function places it. Functions marked cold, such as initializers, have
/// sections of another name; those of the standard library are in no list.
fn script() -> String {
    let sections = [
        patterns("witness", &[".text.", ".text.unlikely."]),
        ".text._R* .text.unlikely._R*".to_owned(),
        patterns("dns", &[".text.", ".text.unlikely."]),
        patterns("busy", &[".text."]),
        patterns("up", &[".text."]),
        ".text.unlikely.*".to_owned(),
    ];
    let sections = sections.map(|patterns| format!("*({patterns})\n")).concat();
    format!("SECTIONS {{ .text.hot : {{ {sections} }} }} INSERT BEFORE .text;\n")
}

fn patterns(program: &str, sections: &[&str]) -> String {
    let list = fs::read_to_string(format!("hot-functions/{program}.txt")).expect("it is committed");
    let prefixes = list.lines().filter(|line| !line.starts_with('#'));
    prefixes
        .flat_map(|prefix| sections.iter().map(move |start| format!("{start}{prefix}*\n")))
        .collect()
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
