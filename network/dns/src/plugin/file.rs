//! `file`: an authoritative zone from a master file, with wildcards and delegations.

use std::collections::HashMap;
use std::time::Duration;

use super::{Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault, Zones};
use crate::files::Followed;
use crate::wire::{Data, Message, Name, Rcode, Record, Type, zone_file};

struct File {
    origin: Name,
    /// Zones of all `file` lines of the block: the longest answers.
    all: Zones,
    fallthrough: Zones,
    zone: Followed<Zone>,
}

struct Zone {
    /// With the TTL of negative answers.
    soa: Record,
    /// Records by lower-case name. Names that only have children are there too.
    nodes: HashMap<Name, Vec<Record>>,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let (mut reload, mut fallthrough) = (Duration::from_secs(60), Zones::default());
    for option in &directive.block {
        match &option.words()[..] {
            ["reload", time] => reload = option.duration(time)?,
            ["fallthrough", zones @ ..] => fallthrough = option.zones(zones, &Zones::all())?,
            _ => return Err(option.expected("reload DURATION or fallthrough [ZONES…]")),
        }
    }
    let mut all = Zones::default();
    for line in setup.directives("file") {
        all.0.extend(arguments(line, setup.zones)?.1.0);
    }
    let (path, zones) = arguments(directive, setup.zones)?;
    for origin in zones.0 {
        let own = origin.clone();
        let parse = Box::new(move |text: &str| Zone::parse(text, &own));
        let zone = Followed::open(setup.files, path, reload, parse)
            .map_err(|reason| directive.fault(reason))?;
        setup.add(File { origin, all: all.clone(), fallthrough: fallthrough.clone(), zone });
    }
    Ok(())
}

fn arguments<'a>(directive: &'a Directive, default: &Zones) -> Result<(&'a str, Zones), Fault> {
    match &directive.arguments()[..] {
        [path, zones @ ..] => Ok((path, directive.zones(zones, default)?)),
        [] => Err(directive.expected("file PATH [ZONES…]")),
    }
}

impl Plugin for File {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        if self.all.of(&query.name) != Some(&self.origin) {
            return next.serve(query);
        }
        let response = self.zone.current(query.received).answer(query);
        if response.rcode == Rcode::NXDOMAIN && self.fallthrough.contain(&query.name) {
            return next.serve(query);
        }
        Box::pin(next.follow_alias(query, response))
    }
}

impl Zone {
    fn parse(text: &str, origin: &Name) -> Result<Self, String> {
        let (mut nodes, mut soa) = (HashMap::<Name, Vec<Record>>::new(), None);
        for mut record in zone_file::parse(text, origin)? {
            record.name = record.name.to_lowercase();
            if record.name.within(origin).is_none() {
                return Err(format!("{} is outside of the zone {origin}", record.name));
            }
            if let (Data::Soa(data), true) = (&record.data, record.name == *origin) {
                soa = Some(Record { ttl: record.ttl.min(data.minimum), ..record.clone() });
            }
            for name in record.name.ancestors().take_while(|name| name != origin) {
                nodes.entry(name).or_default();
            }
            nodes.entry(record.name.clone()).or_default().push(record);
        }
        Ok(Self { soa: soa.ok_or_else(|| format!("there is no SOA record of {origin}"))?, nodes })
    }

    fn answer(&self, query: &Query) -> Message {
        let origin = &self.soa.name;
        let below = query.name.ancestors().take_while(|name| name != origin);
        let cuts = below.map(|name| self.records(&name, Type::NS));
        if let Some(authorities) = cuts.filter(|servers| !servers.is_empty()).last() {
            let additionals = self.glue(&authorities);
            return Message { authorities, additionals, ..query.refusal(Rcode::NOERROR) };
        }
        let node = self.node(&query.name);
        let mut response = query.response(node.map_or(Rcode::NXDOMAIN, |_| Rcode::NOERROR));
        for record in node.into_iter().flatten() {
            if [query.kind(), Type::CNAME].contains(&record.kind) || query.kind() == Type::ANY {
                response
                    .answers
                    .push(Record { name: query.question.name.clone(), ..record.clone() });
            }
        }
        response.additionals = self.glue(&response.answers);
        if response.answers.is_empty() {
            response.authorities.push(self.soa.clone());
        } else if query.kind() != Type::NS {
            response.authorities = self.records(origin, Type::NS);
        }
        response
    }

    /// The name's own records, or those of the wildcard at its closest encloser (RFC 4592).
    fn node(&self, name: &Name) -> Option<&Vec<Record>> {
        self.nodes.get(name).or_else(|| {
            let encloser = name.ancestors().find(|name| self.nodes.contains_key(name))?;
            self.nodes.get(&encloser.child("*").ok()?)
        })
    }

    fn records(&self, name: &Name, kind: Type) -> Vec<Record> {
        let records = self.nodes.get(name).into_iter().flatten();
        records.filter(|record| record.kind == kind).cloned().collect()
    }

    /// Addresses of the servers that records name.
    fn glue(&self, records: &[Record]) -> Vec<Record> {
        let servers =
            records.iter().filter(|record| matches!(record.kind, Type::NS | Type::MX | Type::SRV));
        let names = servers.filter_map(Record::target).map(Name::to_lowercase);
        names
            .flat_map(|name| [Type::A, Type::AAAA].map(|kind| self.records(&name, kind)))
            .flatten()
            .collect()
    }
}
