//! Exports the binary's own `getrandom`, so that lookups at run time find it.

fn main() {
    println!("cargo:rerun-if-changed=../build.rs");
    println!("cargo:rustc-link-arg-bins=-Wl,--export-dynamic-symbol=getrandom");
}
