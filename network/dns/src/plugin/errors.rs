//! `errors`: failed queries in the log. Repeats of a cause are counted, so that no client floods it.

use http_server::LogLimit;

use super::{Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault};

struct Errors(LogLimit);

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    directive.without_block()?;
    if !directive.arguments().is_empty() {
        return Err(directive.expected("no arguments"));
    }
    setup.add(Errors(LogLimit::default()));
    Ok(())
}

impl Plugin for Errors {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        Box::pin(async move {
            next.serve(query).await.inspect_err(|failure| {
                if let Some(suppressed) = self.0.allows(&failure.to_string()) {
                    tracing::warn!(
                        suppressed,
                        "cannot resolve {} {}: {failure}",
                        query.name,
                        query.kind()
                    );
                }
            })
        })
    }
}
