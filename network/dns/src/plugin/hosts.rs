//! `hosts`: addresses from a file in the format of `/etc/hosts`, and from lines of the Corefile.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use super::{Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault, Zones};
use crate::files::{Followed, HOSTS};
use crate::wire::{Data, Message, Name, Rcode, Record, Type};

const FORMS: &str =
    "ADDRESS NAME…, ttl SECONDS, no_reverse, reload DURATION or fallthrough [ZONES…]";

struct Hosts {
    zones: Zones,
    fallthrough: Zones,
    ttl: u32,
    has_reverse: bool,
    table: Followed<Table>,
}

#[derive(Default)]
struct Table {
    addresses: HashMap<Name, Vec<IpAddr>>,
    names: HashMap<IpAddr, Vec<Name>>,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let words = directive.arguments();
    let (path, zones) = words.split_first().unwrap_or((&HOSTS, &[]));
    let zones = directive.zones(zones, setup.zones)?;
    let (mut ttl, mut has_reverse, mut reload) = (3600, true, Duration::from_secs(5));
    let (mut inline, mut fallthrough) = (String::new(), Zones::default());
    for option in &directive.block {
        match &option.words()[..] {
            ["ttl", seconds] => ttl = option.value(seconds)?,
            ["no_reverse"] => has_reverse = false,
            ["reload", time] => reload = option.duration(time)?,
            ["fallthrough", zones @ ..] => fallthrough = option.zones(zones, &Zones::all())?,
            line @ [address, _, ..] if address.parse::<IpAddr>().is_ok() => {
                line[1..].iter().try_for_each(|name| option.value::<Name>(name).map(drop))?;
                inline.extend(["\n", &line.join(" ")]);
            }
            _ => return Err(option.expected(FORMS)),
        }
    }
    let own = zones.clone();
    let parse = Box::new(move |text: &str| Ok(Table::parse(&format!("{text}{inline}"), &own)));
    let table = Followed::open(setup.files, path, reload, parse)
        .map_err(|reason| directive.fault(reason))?;
    setup.add(Hosts { zones, fallthrough, ttl, has_reverse, table });
    Ok(())
}

impl Table {
    /// Skips what it cannot read, as the C library does.
    fn parse(text: &str, zones: &Zones) -> Self {
        let mut table = Self::default();
        for line in text.to_ascii_lowercase().lines() {
            let mut words = line.split('#').next().unwrap_or_default().split_whitespace();
            let Some(Ok(address)) = words.next().map(str::parse) else { continue };
            for name in
                words.filter_map(|word| word.parse().ok()).filter(|name| zones.contain(name))
            {
                table.addresses.entry(name.clone()).or_default().push(address);
                table.names.entry(address).or_default().push(name);
            }
        }
        table
    }
}

impl Hosts {
    fn answer(&self, query: &Query) -> Option<Message> {
        let (table, owner) = (self.table.current(query.received), &query.question.name);
        let answers = if query.kind() == Type::PTR {
            let address = query.name.reverse_address().filter(|_| self.has_reverse)?;
            let pointer =
                |name: &Name| Record::new(owner, Type::PTR, self.ttl, Data::Name(name.clone()));
            table.names.get(&address)?.iter().map(pointer).collect()
        } else if let Some(addresses) = table.addresses.get(&query.name) {
            let records =
                addresses.iter().map(|address| Record::address(owner, self.ttl, *address));
            records.filter(|record| record.kind == query.kind()).collect()
        } else {
            // As CoreDNS: there is no SOA for an NXDOMAIN.
            let is_final =
                self.zones.contain(&query.name) && !self.fallthrough.contain(&query.name);
            return is_final.then(|| query.refusal(Rcode::SERVFAIL));
        };
        Some(Message { answers, ..query.response(Rcode::NOERROR) })
    }
}

impl Plugin for Hosts {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        match self.answer(query) {
            Some(response) => Box::pin(async { Ok(response) }),
            None => next.serve(query),
        }
    }
}
