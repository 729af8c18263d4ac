//! The interface between plug-ins.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::future::BoxFuture;

use super::Query;
use crate::server::Router;
use crate::wire::{Message, Rcode, Type, flag};

/// Aliases that are followed for one query. The next one is in the answer, but is not followed.
const MAX_DEPTH: u8 = 8;

pub type Outcome = Result<Message, Failure>;
pub type Serving<'a> = BoxFuture<'a, Outcome>;

pub trait Plugin: Send + Sync {
    /// Changes a client's query before any plug-in serves it. The response is addressed to the result.
    fn prepare(&self, _query: &mut Query) {}

    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        next.serve(query)
    }

    /// Sees the response that a client gets, and its size in bytes.
    fn observe(&self, _query: &Query, _response: &Message, _size: usize) {}
}

#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("no plugin answers for this name")]
    Unanswered,
    #[error("forward: more than {0} concurrent queries")]
    Busy(usize),
    #[error("forward: no name server is configured")]
    NoUpstream,
    #[error("forward to {0}: {1}")]
    Upstream(SocketAddr, io::Error),
    #[error("loop: forwarded queries come back to this server")]
    Loop,
    #[error("rewrite: {0}")]
    Rewrite(String),
    #[error("template: {0}")]
    Template(String),
}

impl Failure {
    pub fn rcode(&self) -> Rcode {
        if matches!(self, Self::Busy(_)) { Rcode::REFUSED } else { Rcode::SERVFAIL }
    }
}

/// The rest of a chain.
#[derive(Clone, Copy)]
pub struct Next<'a> {
    pub router: &'a Arc<Router>,
    pub plugins: &'a [Arc<dyn Plugin>],
}

impl<'a> Next<'a> {
    pub fn serve(self, query: &'a Query) -> Serving<'a> {
        match self.plugins.split_first() {
            Some((plugin, plugins)) => plugin.serve(query, Self { plugins, ..self }),
            None => Box::pin(async { Err(Failure::Unanswered) }),
        }
    }

    /// As `serve`, for a task of its own.
    pub fn detach(self, query: Query) -> Serving<'static> {
        let (router, plugins) = (self.router.clone(), self.plugins.to_vec());
        Box::pin(async move { Next { router: &router, plugins: &plugins }.serve(&query).await })
    }

    /// Completes a response that ends with an alias by asking the whole server for its target.
    pub async fn follow_alias(self, query: &Query, mut response: Message) -> Outcome {
        let alias = response.answers.last().filter(|last| last.kind == Type::CNAME);
        if let Some(target) = alias.and_then(|alias| alias.target())
            && !matches!(query.kind(), Type::CNAME | Type::ANY)
            && query.depth < MAX_DEPTH
        {
            let mut query = Query { depth: query.depth + 1, ..query.clone() };
            query.rename(target.clone());
            if let Some(chain) = self.router.chain(&query.name)
                && let Ok(mut found) = chain.serve(&query).await
            {
                // A circle of aliases is told once.
                found.answers.retain(|record| !response.answers.contains(record));
                response.answers.append(&mut found.answers);
                response.flags |= found.flags & flag::TRUNCATED;
            }
        }
        Ok(response)
    }
}
