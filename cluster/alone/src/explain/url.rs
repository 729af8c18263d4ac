//! `coracle explain URL`: the Ingress or the route that takes a request, and why it fails.

use anyhow::{Context, bail, ensure};
use axum::http::{Request, Uri};
use diagnosis::{Kind, Reference, State};
use local::exit::Usage;
use local::output::{self, printable};
use proxy::edge::{self, Explanation};

use super::{Access, Arguments, Relevant, listing};

/// Fails if the request would.
pub fn explain(arguments: &Arguments, url: &Uri) -> anyhow::Result<()> {
    let request = request(arguments, url)?;
    let access = Access::choose(arguments.kubeconfig.as_deref(), &arguments.choice)?;
    let traced = listing(async {
        let client = access.client();
        edge::explain(&client, request).await.context("cannot list the pods of kube-system")
    });
    let explanation = match traced {
        Err(error) if is_forbidden(&error) => return untraced(arguments, &access),
        traced => traced?,
    };
    let named = named_objects(&explanation);
    let home = named.last().map_or(&arguments.namespace, |it| &it.namespace);
    let relevant = Relevant::read(&access, home, |_| named.clone());
    if arguments.format.is_json() {
        output::json(&relevant.added_to(serde_json::to_value(&explanation)?))?;
    } else {
        show(&explanation);
        relevant.print();
    }
    ensure!(explanation.ways.first().is_some_and(|way| way.works), "this request fails");
    Ok(())
}

fn is_forbidden(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref::<kube::Error>(), Some(kube::Error::Api(status)) if status.code == 403)
}

/// Shows the problems of one namespace's routes. It fails, because a route of any other may take the request.
fn untraced(arguments: &Arguments, access: &Access) -> anyhow::Result<()> {
    let home = &arguments.namespace;
    let relevant = Relevant::read(access, home, |state| routes(state, home));
    if arguments.format.is_json() {
        output::json(&relevant.added_to(serde_json::json!({"ways": [], "faults": []})))?;
    } else {
        relevant.print();
    }
    bail!(
        "your user may not list the pods of kube-system, so the request was not traced; only the routes of namespace {home} were examined, and -n chooses another"
    )
}

fn routes(state: &State, namespace: &str) -> Vec<Reference> {
    let mut routes = Vec::new();
    for kind in [Kind::Ingress].into_iter().chain(Kind::GATEWAY_ROUTES) {
        routes.extend(state.within(kind, namespace).map(|it| Reference::to(kind, it)));
    }
    routes
}

/// The objects that the request's way and the faults name, as in `Service default/web`.
fn named_objects(Explanation { ways, faults }: &Explanation) -> Vec<Reference> {
    let lines = ways.iter().take(1).flat_map(|way| &way.steps).chain(faults);
    let words: Vec<&str> = lines.flat_map(|line| line.split([' ', ',', ':'])).collect();
    let named = words.windows(2).filter_map(|pair| {
        let (namespace, name) = pair[1].split_once('/')?;
        Some(Reference::new(Kind::from_name(pair[0])?, namespace, name))
    });
    named.collect()
}

fn request(Arguments { method, header, .. }: &Arguments, url: &Uri) -> anyhow::Result<Request<()>> {
    let mut request = Request::builder().method(method).uri(url);
    for line in header {
        let wrong = || Usage(format!("--header {line:?}: write 'Name: value'"));
        let (name, value) = line.split_once(':').ok_or_else(wrong)?;
        request = request.header(name, value.trim().as_bytes());
    }
    Ok(request.body(()).map_err(|error| Usage(format!("--header: {error}")))?)
}

fn show(Explanation { ways, faults }: &Explanation) {
    for (at, way) in ways.iter().enumerate() {
        for (depth, step) in way.steps.iter().enumerate() {
            let start = match (at, depth) {
                (0, 0) => "",
                (_, 0) => "elsewhere: ",
                _ => "  ",
            };
            println!("{start}{}", printable(step));
        }
    }
    faults.iter().for_each(|fault| println!("fault: {}", printable(fault)));
}
