//! Handling of SIGINT and SIGTERM.

use std::fmt;

use anyhow::Context;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

/// The received signal.
#[derive(Clone, Copy, Debug)]
pub enum StopSignal {
    Interrupt,
    Terminate,
}

impl StopSignal {
    /// Ends this process by the signal's default action, so that its parent sees the signal as the cause.
    pub fn terminate(self) {
        let signal = match self {
            StopSignal::Interrupt => nix::sys::signal::Signal::SIGINT,
            StopSignal::Terminate => nix::sys::signal::Signal::SIGTERM,
        };
        // SAFETY: the default action runs no code of this process.
        let reset =
            unsafe { nix::sys::signal::signal(signal, nix::sys::signal::SigHandler::SigDfl) };
        // If the handler cannot be reset, the process exits normally.
        if reset.is_ok() {
            let _ = nix::sys::signal::raise(signal);
        }
    }
}

impl fmt::Display for StopSignal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            StopSignal::Interrupt => "SIGINT",
            StopSignal::Terminate => "SIGTERM",
        })
    }
}

impl Signals {
    /// Runs a step of the start that may wait for other hosts, unless a signal comes first.
    pub async fn or_stop<T>(
        &mut self,
        step: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        tokio::select! {
            outcome = step => outcome,
            signal = self.next() => anyhow::bail!("stopped by {signal} before it was ready"),
        }
    }

    pub fn install() -> anyhow::Result<Self> {
        let install = |kind| signal(kind).context("cannot handle signals");
        Ok(Self {
            interrupt: install(SignalKind::interrupt())?,
            terminate: install(SignalKind::terminate())?,
        })
    }

    pub async fn next(&mut self) -> StopSignal {
        tokio::select! {
            _ = self.interrupt.recv() => StopSignal::Interrupt,
            _ = self.terminate.recv() => StopSignal::Terminate,
        }
    }
}
