//! The discovery and OpenAPI documents of a set of served resources.
//!
//! They are rendered at their first use: they cost some milliseconds, which a start need not wait for.

use std::sync::OnceLock;

use apiserver_core::api_service::own_metrics;
use apiserver_core::registry::Served;

use crate::{discovery, openapi};

#[derive(Default)]
struct Rendered {
    discovery: OnceLock<discovery::Documents>,
    openapi: OnceLock<openapi::Documents>,
}

pub fn discovery(served: &Served) -> &discovery::Documents {
    served.documents::<Rendered>().discovery.get_or_init(|| {
        let mut remotes = served.remotes().clone();
        if served.has_own_metrics {
            own_metrics::announce(&mut remotes);
        }
        discovery::Documents::with_remotes(served.rows(), &remotes, served.address())
    })
}

pub fn openapi(served: &Served) -> &openapi::Documents {
    let rendered = served.documents::<Rendered>();
    rendered.openapi.get_or_init(|| openapi::Documents::new(served.rows(), served.remotes()))
}
