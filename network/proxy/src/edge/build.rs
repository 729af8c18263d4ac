//! One pass: from all objects to the table and their statuses. It takes no I/O.

use std::net::IpAddr;

use super::backend::{Backends, Finder};
use super::budget::Compiler;
use super::config::Config;
use super::destination::is_routable;
use super::inputs::Objects;
use super::keys::Keys;
use super::passage::Passage;
use super::table::Table;
use crate::gateway::build::Report;
use crate::https::local;
use crate::https::supply::{Demand, Supply};
use crate::ingress::Ingress;
use crate::notices::Fault;
use crate::{gateway, ingress};

/// Keeps what is costly to make from one pass to the next.
pub struct Builder {
    compiler: Compiler,
    keys: Keys,
    local_authority: local::Loader,
    /// The addresses that an endpoint may have.
    pub is_usable: fn(IpAddr) -> bool,
}

impl Default for Builder {
    fn default() -> Self {
        Self {
            compiler: Compiler::default(),
            keys: Keys::default(),
            local_authority: local::Loader::default(),
            is_usable: is_routable,
        }
    }
}

pub struct Pass<'a> {
    pub config: &'a Config,
    pub objects: &'a Objects,
    pub finder: Finder<'a>,
    pub keys: &'a mut Keys,
    pub supply: Supply,
}

pub struct Built {
    pub table: Table,
    pub backends: Backends,
    pub faults: Vec<Fault<Ingress>>,
    pub report: Report,
    /// The hosts without a certificate of their own.
    pub demands: Vec<Demand>,
}

impl Builder {
    pub fn build(&mut self, config: &Config, objects: &Objects) -> Built {
        let routes = objects.gateways.iter().flat_map(|all| &all.routes);
        let of_ingresses = objects.ingresses.iter().map(|one| ingress::build::texts(one));
        let texts = of_ingresses.chain(routes.map(|(_, route)| gateway::matches::texts(route)));
        let expressions = self.compiler.compile(texts.collect());
        let (of_ingresses, of_routes) = expressions.split_at(objects.ingresses.len());
        let mut pass = Pass {
            config,
            objects,
            finder: Finder::new(&objects.sources, self.is_usable),
            keys: &mut self.keys,
            supply: Supply::new(
                self.local_authority.load(&objects.secrets),
                objects.secrets.clone(),
            ),
        };
        let (ingresses, faults) = ingress::build::build(&mut pass, of_ingresses);
        let (ports, report) = match &objects.gateways {
            Some(gateways) => gateway::build::build(&mut pass, gateways, of_routes),
            None => Default::default(),
        };
        let passage = Passage::build(&mut pass);
        let backends = pass.finder.finish();
        let challenges = pass.supply.challenges();
        let demands = pass.supply.demands;
        self.keys.end_pass();
        let table = Table {
            ingresses: config.has_ingresses.then_some(ingresses),
            ports,
            challenges,
            passage,
        };
        Built { table, backends, faults, report, demands }
    }
}
