//! `hosts`: addresses from a file in the format of `/etc/hosts`, and from lines of the Corefile.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use network::isolation::MACHINE_NAMES;

use super::{Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault, Zones};
use crate::files::{Files, Followed, HOSTS, NODE_HOSTS};
use crate::wire::{Data, Message, Name, Rcode, Record, Type};

const FORMS: &str =
    "ADDRESS NAME…, ttl SECONDS, no_reverse, reload DURATION or fallthrough [ZONES…]";
const RELOAD: Duration = Duration::from_secs(5);
const BUILT_IN_TTL: u32 = 30;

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
    let (mut ttl, mut has_reverse, mut reload) = (3600, true, RELOAD);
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

/// Answers the names of the machine, in a cluster's server. An entry in the node's own file wins, unless it
/// is loopback, which for a pod is the pod.
pub(super) fn add_machine(setup: &mut Setup<'_>) -> Result<(), String> {
    let Some(machine) = setup.environment.machine else { return Ok(()) };
    let zones = Zones::parse(&MACHINE_NAMES)?;
    let names = zones.clone();
    let parse = move |text: &str| Ok(Table::of_machine(text, &names, machine.into()));
    let table = Followed::open(setup.files, HOSTS, RELOAD, Box::new(parse))?;
    let fallthrough = Zones::all();
    setup.add(Hosts { zones, fallthrough, ttl: BUILT_IN_TTL, has_reverse: false, table });
    Ok(())
}

/// Answers the names in the ConfigMap's key [`NODE_HOSTS`]. The default Corefile cannot read it with `hosts`, because
/// a block has that plug-in only once, and users bring their own in `coredns-custom`.
pub(super) fn add_nodes(setup: &mut Setup<'_>) -> Result<(), String> {
    if !matches!(setup.files, Files::ConfigMap { keys, .. } if keys.contains_key(NODE_HOSTS)) {
        return Ok(());
    }
    let parse = |text: &str| Ok(Table::parse(text, &Zones::all()));
    let table = Followed::open(setup.files, NODE_HOSTS, Duration::ZERO, Box::new(parse))?;
    let zones = Zones::all();
    let fallthrough = Zones::all();
    setup.add(Hosts { zones, fallthrough, ttl: BUILT_IN_TTL, has_reverse: true, table });
    Ok(())
}

impl Table {
    fn of_machine(text: &str, names: &Zones, machine: IpAddr) -> Self {
        let (mut own, mut table) = (Self::parse(text, names), Self::default());
        for name in &names.0 {
            let mut addresses = own.addresses.remove(name).unwrap_or_default();
            addresses.retain(|address| !address.is_loopback());
            addresses.extend(addresses.is_empty().then_some(machine));
            table.addresses.insert(name.clone(), addresses);
        }
        table
    }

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_entry_for_the_machine_wins_unless_it_is_loopback() {
        let names = Zones::parse(&["a.test", "b.test", "c.test"]).unwrap();
        let text = "192.0.2.7 a.test other.test\n127.0.0.1 b.test";
        let table = Table::of_machine(text, &names, [192, 0, 2, 1].into());
        let found = names.0.iter().map(|name| format!("{:?}", table.addresses[name]));
        assert_eq!(Vec::from_iter(found), ["[192.0.2.7]", "[192.0.2.1]", "[192.0.2.1]"]);
        assert_eq!(table.addresses.len(), 3);
    }
}
