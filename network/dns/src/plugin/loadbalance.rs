//! `loadbalance`: addresses and mail servers in random order.

use rand::seq::SliceRandom;

use super::{Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault};
use crate::wire::Type;

struct LoadBalance;

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    if !matches!(directive.arguments()[..], [] | ["round_robin"]) {
        return Err(directive.expected("loadbalance [round_robin]"));
    }
    setup.add(LoadBalance);
    directive.without_block()
}

impl Plugin for LoadBalance {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        Box::pin(async move {
            let mut response = next.serve(query).await?;
            for section in [&mut response.answers, &mut response.additionals] {
                for run in section.chunk_by_mut(|a, b| a.kind == b.kind) {
                    if run.len() > 1 && matches!(run[0].kind, Type::A | Type::AAAA | Type::MX) {
                        run.shuffle(&mut rand::rng());
                    }
                }
            }
            Ok(response)
        })
    }
}
