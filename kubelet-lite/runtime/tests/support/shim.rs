//! A pod's shim for the integration tests, in place of the `coracle` binary.

fn main() {
    std::process::exit(container_runtime::containers::shim_main(std::env::args_os().skip(2)));
}
