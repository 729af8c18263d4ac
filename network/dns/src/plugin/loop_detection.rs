//! `loop`: detection of forwarded queries that come back.
//!
//! The probe goes out with a client's query, so a server that nobody asks sends nothing. CoreDNS exits on
//! a loop; this server may share its process with the cluster, and fails the queries that would loop.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::{Failure, Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault};
use crate::sync::lock;
use crate::wire::{Class, Name, Question, Type};

/// Time after which a loop is tried again: it may have been mended elsewhere.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

struct Loop {
    zone: Name,
    probe: Name,
    state: Mutex<State>,
}

enum State {
    Untried,
    Probed,
    Looping { until: Instant },
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    if !directive.arguments().is_empty() {
        return Err(directive.expected("no arguments"));
    }
    let labels = format!("{}.{}", rand::random::<u64>(), rand::random::<u64>());
    let probe = setup.zone.child(&labels).map_err(|reason| directive.fault(reason))?;
    setup.add(Loop { zone: setup.zone.clone(), probe, state: Mutex::new(State::Untried) });
    directive.without_block()
}

impl Plugin for Loop {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        let mut state = lock(&self.state);
        if query.name == self.probe && matches!(*state, State::Probed) {
            *state = State::Looping { until: query.received + RETRY_INTERVAL };
            tracing::error!(
                "forwarding loop in zone {}: queries come back from {}; let `forward` name servers \
                 that do not ask this one",
                self.zone,
                query.client.ip()
            );
        }
        match *state {
            State::Looping { until } if query.received < until => {
                return Box::pin(async { Err(Failure::Loop) });
            }
            State::Untried | State::Looping { .. } => {
                *state = State::Probed;
                let name = self.probe.clone();
                let question = Question { name: name.clone(), kind: Type::HINFO, class: Class::IN };
                // Ends with the timeout of `forward`.
                base::task::spawn_for_result(next.detach(Query {
                    name,
                    question,
                    ..query.clone()
                }));
            }
            State::Probed => {}
        }
        drop(state);
        next.serve(query)
    }
}
