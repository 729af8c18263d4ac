//! `coracle explain URL`: the Ingress or the route that takes a request, and why it fails.

use anyhow::{Context, ensure};
use axum::http::header::HOST;
use axum::http::{Request, Uri};
use client::https::Kubeconfig;
use local::exit::Usage;
use local::output::{self, printable};
use proxy::edge::{self, Explanation};

use super::{Arguments, kubeconfig, listing};

/// Fails if the request would.
pub fn explain(arguments: &Arguments, url: &Uri) -> anyhow::Result<()> {
    let (request, path) = (request(arguments, url)?, kubeconfig(arguments)?);
    let explanation = listing(async {
        let client = Kubeconfig::read(&path).context("--kubeconfig")?.client("coracle")?;
        Ok(edge::explain(&client, request).await)
    })?;
    match arguments.format.is_json() {
        true => output::json(&explanation)?,
        false => show(&explanation),
    }
    let first = explanation.ways.first().context("no Ingress and no route takes this request")?;
    ensure!(first.works, "this request fails");
    Ok(())
}

fn request(Arguments { method, header, .. }: &Arguments, url: &Uri) -> anyhow::Result<Request<()>> {
    let mut request = Request::builder().method(method).uri(url);
    for line in header {
        let wrong = || Usage(format!("--header {line:?}: write 'Name: value'"));
        let (name, value) = line.split_once(':').ok_or_else(wrong)?;
        request = request.header(name, value.trim());
    }
    let mut request = request.body(()).map_err(|error| Usage(format!("--header: {error}")))?;
    // As with curl, the header names the host, and the URL the port.
    if let Some(host) = request.headers().get(HOST) {
        let host = host.to_str()?.parse::<axum::http::uri::Authority>().context("--header Host")?;
        let port = url.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
        let mut parts = url.clone().into_parts();
        parts.authority = Some(format!("{}{port}", host.host()).parse()?);
        *request.uri_mut() = Uri::from_parts(parts)?;
    }
    Ok(request)
}

fn show(Explanation { ways, faults }: &Explanation) {
    for (at, way) in ways.iter().enumerate() {
        for (depth, step) in way.steps.iter().enumerate() {
            let start = match (at, depth) {
                (0, 0) => "",
                (_, 0) => "also: ",
                _ => "  ",
            };
            println!("{start}{}", printable(step));
        }
    }
    faults.iter().for_each(|fault| println!("fault: {}", printable(fault)));
}
