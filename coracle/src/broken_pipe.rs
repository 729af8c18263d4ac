//! Quiet end of commands whose output is closed, as in `coracle token list | head -1`.
//!
//! `println!` panics if the reader has gone. The panic hook turns that panic into an end by SIGPIPE, which is
//! how the stock programs end. It covers every command of every crate, with no function to remember.
//! Servers write to standard output only in ways that ignore the error, so that they go on.

use std::any::Any;

/// Installs the hook. Called once, at the start of the process.
pub fn install() {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if is_closed_output(panic.payload()) {
            ctl::end_by_sigpipe();
        }
        default(panic);
    }));
}

/// Recognises the message of the standard library's `print!` and `eprint!`.
fn is_closed_output(payload: &dyn Any) -> bool {
    let message = payload.downcast_ref::<String>().map(String::as_str).unwrap_or_default();
    message.starts_with("failed printing to std") && message.contains("Broken pipe")
}
