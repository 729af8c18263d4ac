//! Limits of a listener and its connections.

use std::time::Duration;

use crate::budget::{Purpose, Room};

/// Timeout of the first bytes and of request heads when more than half of the possible connections
/// are in use, so that silent clients do not keep out others.
const CROWDED_HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// Most requests of a connection that may be cancelled before the server has looked at them.
const MAX_EARLY_RESETS: u32 = 16_384;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Concurrent connections, if there are file descriptors for them. Further clients wait in the
    /// kernel's accept queue.
    pub connections: usize,
    /// The part of the budget of file descriptors in which the connections count.
    pub purpose: Purpose,
    /// File descriptors that are counted for one connection.
    pub descriptors: usize,
    /// Size of a request's head, and of the buffers of an HTTP/1 connection. At least 8 KiB.
    pub head_bytes: u32,
    /// Time for the first bytes of a connection, and for the head of an HTTP/1 request.
    pub head_timeout: Duration,
    /// A connection without a running request for this time is closed; `None` keeps it.
    pub idle_timeout: Option<Duration>,
    /// Concurrent requests on an HTTP/2 connection.
    pub max_streams: u32,
    /// Unread bytes of request bodies on an HTTP/2 connection. It also bounds the unread small DATA
    /// frames: h2 closes a connection that has more than one for every 512 bytes of this.
    pub connection_window: u32,
    /// `None` never pings.
    pub keepalive: Option<Keepalive>,
    /// Time for running requests to finish when the server stops. After it connections are cut.
    pub drain_timeout: Duration,
    pub execution: Execution,
}

impl Limits {
    /// kube-apiserver's values, with a ping each minute.
    pub const DEFAULT: Self = Self {
        connections: usize::MAX,
        purpose: Purpose::Api,
        descriptors: 1,
        // As in Go: 1 MiB of headers, and some room for the rest.
        head_bytes: (1 << 20) + 4096,
        head_timeout: Duration::from_secs(32),
        idle_timeout: Some(Duration::from_secs(90)),
        max_streams: 250,
        connection_window: 1 << 20,
        keepalive: Some(Keepalive {
            interval: Duration::from_secs(60),
            timeout: Duration::from_secs(20),
        }),
        drain_timeout: Duration::from_secs(5),
        execution: Execution::Tasks,
    };
}

/// HTTP/2 keepalive pings; a connection without a reply within `timeout` is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keepalive {
    pub interval: Duration,
    pub timeout: Duration,
}

/// Execution of the requests of an HTTP/2 connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Execution {
    /// In a task each.
    Tasks,
    /// In the connection's task, which sends their responses together. Best for many short requests.
    /// They must neither keep a processor busy nor upgrade the connection. The task takes part in
    /// [handoffs](base::task::handoff).
    Connection,
}

impl Limits {
    pub fn room(&self) -> Room {
        Room::new(self.purpose, self.descriptors, self.connections)
    }

    /// Requests that a client may cancel before the server has looked at them. When a server stalls, all
    /// running ones time out together; with h2's default of 20 that would end the connection's watches too.
    pub(crate) fn early_resets(&self) -> usize {
        self.max_streams.min(MAX_EARLY_RESETS) as usize
    }

    /// The head timeout of a new connection, given how many of the `possible` ones are still free.
    pub(crate) fn head_timeout(&self, free: usize, possible: usize) -> Duration {
        let crowded = free < possible / 2;
        if crowded { self.head_timeout.min(CROWDED_HEAD_TIMEOUT) } else { self.head_timeout }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_clients_get_less_time_when_there_are_many() {
        let seconds = Duration::from_secs;
        for (timeout, free, possible, expected) in [
            (300, 100, 100, 300),
            (300, 50, 100, 300),
            (300, 49, 100, 10),
            (300, 0, 100, 10),
            (5, 0, 100, 5),
            (300, 0, 1, 300),
        ] {
            let limits = Limits { head_timeout: seconds(timeout), ..Limits::DEFAULT };
            let told = limits.head_timeout(free, possible);
            assert_eq!(told, seconds(expected), "{timeout} s, {free} of {possible} free");
        }
    }
}
