//! An empty build script, for whose sake cargo resolves the dependencies of macros.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
