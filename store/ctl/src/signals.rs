//! Signals: SIGINT and SIGTERM end long-running commands, and a closed standard output ends any command as
//! SIGPIPE does.

use nix::sys::signal::{SigHandler, Signal, raise};
use tokio::signal::unix::{SignalKind, signal};

/// Exit code that shells report for a process ended by SIGPIPE.
const SIGPIPE_CODE: i32 = 128 + 13;

/// Returns on SIGINT or SIGTERM. Never returns if no handler can be installed.
pub async fn terminated() {
    let (Ok(mut interrupt), Ok(mut terminate)) =
        (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
    else {
        return std::future::pending().await;
    };
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
}

/// Ends the process by SIGPIPE, as the stock programs end when the reader of their output has gone
/// (`etcdctl watch k | head -1`).
///
/// Rust programs ignore the signal and get an error from the write instead. Restoring the default action at
/// the start is no alternative: a connection closed by a server would then end the process too.
pub fn end_by_sigpipe() -> ! {
    // SAFETY: the default action runs no code of this process.
    let reset = unsafe { nix::sys::signal::signal(Signal::SIGPIPE, SigHandler::SigDfl) };
    if reset.is_ok() {
        let _ = raise(Signal::SIGPIPE);
    }
    std::process::exit(SIGPIPE_CODE)
}
