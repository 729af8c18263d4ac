//! The link order of the profile `dist`: the code of an idle cluster lies together, so that the rest of
//! the binary stays out of memory (`docs/adr/0037-hot-functions-lie-together.md`).

use std::{env, fs};

const PREFIXES: &str = include_str!("hot-functions.txt");

fn main() {
    println!("cargo::rerun-if-changed=hot-functions.txt");
    // Other profiles inline differently, so the list does not fit them.
    if env::var("OPT_LEVEL").as_deref() != Ok("s") {
        return;
    }
    // The list has neither the functions marked cold, such as initializers, nor the standard library's.
    let listed = PREFIXES.lines().filter(|line| !line.starts_with('#'));
    let sections: Vec<String> = ["unlikely.", "_R"]
        .into_iter()
        .chain(listed)
        .map(|name| format!(".text.{name}*"))
        .collect();
    let script = format!(
        "SECTIONS {{ .text.hot : {{ *({}) }} }} INSERT BEFORE .text;\n",
        sections.join("\n")
    );
    let path = env::var("OUT_DIR").expect("cargo sets it") + "/hot.ld";
    fs::write(&path, script).expect("the build directory is writable");
    println!("cargo::rustc-link-arg-bins=-T{path}");
}
