//! Ctrl-C during a step that has to clean up after itself.

use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

static HAS_COME: AtomicBool = AtomicBool::new(false);

/// While this exists, the first SIGINT is only noted. A second one ends the process as usual.
pub struct Interrupt {
    former: SigAction,
}

extern "C" fn note(_: nix::libc::c_int) {
    HAS_COME.store(true, Ordering::Relaxed);
}

impl Interrupt {
    pub fn catch() -> nix::Result<Self> {
        HAS_COME.store(false, Ordering::Relaxed);
        let flags = SaFlags::SA_RESTART | SaFlags::SA_RESETHAND;
        let action = SigAction::new(SigHandler::Handler(note), flags, SigSet::empty());
        // SAFETY: the handler only stores to an atomic.
        let interrupt = Self { former: unsafe { sigaction(Signal::SIGINT, &action) }? };
        // A shell has its background jobs ignore Ctrl-C.
        if matches!(interrupt.former.handler(), SigHandler::SigIgn) {
            interrupt.restore();
        }
        Ok(interrupt)
    }

    pub fn has_come(&self) -> bool {
        HAS_COME.load(Ordering::Relaxed)
    }

    fn restore(&self) {
        // SAFETY: this action was in place before.
        let _ = unsafe { sigaction(Signal::SIGINT, &self.former) };
    }
}

impl Drop for Interrupt {
    fn drop(&mut self) {
        self.restore();
    }
}
