//! Responses of one zone of the cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use base::order::CollectOrdered;

use super::lookup::{Lookup, Node, Target};
use super::object::Named;
use crate::plugin::Query;
use crate::wire::{Data, Message, Name, Rcode, Record, Soa, Type};

const SERVER: &str = "ns.dns";
/// The specification's version, as the data of a TXT record.
const VERSION: &[u8] = b"\x051.1.0";
/// Greatest TTL of negative answers.
const MAX_DENIAL_TTL: u32 = 300;

pub struct Zone {
    pub name: Name,
    soa: Record,
    ttl: u32,
    lookup: Arc<Lookup>,
    /// Addresses of this server.
    own: Vec<IpAddr>,
}

impl Zone {
    pub fn new(
        name: &Name,
        lookup: &Arc<Lookup>,
        own: &[IpAddr],
        serial: u32,
    ) -> Result<Self, String> {
        let (server, mailbox) = (name.child(SERVER)?, name.child("hostmaster")?);
        let (ttl, minimum) = (lookup.options.ttl, lookup.options.ttl.min(MAX_DENIAL_TTL));
        let soa =
            Soa { server, mailbox, serial, refresh: 7200, retry: 1800, expire: 86400, minimum };
        let soa = Record::new(name, Type::SOA, minimum, Data::Soa(Arc::new(soa)));
        Ok(Self { name: name.clone(), soa, ttl, lookup: lookup.clone(), own: own.to_vec() })
    }

    pub fn answer(&self, query: &Query) -> Message {
        let mut response = query.response(Rcode::NOERROR);
        if self.fill(query, &mut response).is_none() {
            response.rcode = Rcode::NXDOMAIN;
        }
        if response.answers.is_empty() {
            response.authorities.push(self.soa.clone());
        }
        response
    }

    /// `None` if the name does not exist.
    fn fill(&self, query: &Query, response: &mut Message) -> Option<()> {
        match (query.name.within(&self.name)?, query.kind()) {
            ("", Type::SOA) => response.answers.push(self.soa.clone()),
            ("", Type::NS) => self.add_name_servers(response),
            (SERVER, _) => self.add_addresses(
                response,
                self.name_servers().into_iter().flat_map(|one| one.1).collect(),
            ),
            ("dns-version", Type::TXT) => {
                self.add(response, Type::TXT, Data::Opaque(VERSION.into()))
            }
            (_, Type::PTR) if query.name.reverse_address().is_some() => {
                let names = self.lookup.names(query.name.reverse_address()?);
                for name in
                    names.iter().flat_map(|labels| self.lookup.options.primary.child(labels))
                {
                    self.add(response, Type::PTR, Data::Name(name));
                }
                response.answers.first()?;
            }
            (labels, kind) => match (self.lookup.find(labels)?, kind) {
                (Node::Alias(target), Type::A | Type::AAAA | Type::CNAME) => {
                    self.add(response, Type::CNAME, Data::Name(target));
                }
                (Node::Targets(targets, service), Type::SRV) => {
                    self.add_ports(response, &targets, service)
                }
                (Node::Targets(targets, _), _) => {
                    self.add_addresses(
                        response,
                        targets.iter().map(|target| target.address).collect(),
                    );
                }
                (Node::Alias(_) | Node::Empty, _) => {}
            },
        }
        Some(())
    }

    fn add(&self, response: &mut Message, kind: Type, data: Data) {
        response.answers.push(Record::new(&response.question.name, kind, self.ttl, data));
    }

    /// Adds those of the question's type.
    fn add_addresses(&self, response: &mut Message, mut addresses: Vec<IpAddr>) {
        addresses.sort_unstable();
        addresses.dedup();
        let question = &response.question;
        let records =
            addresses.into_iter().map(|address| Record::address(&question.name, self.ttl, address));
        response.answers.extend(records.filter(|record| record.kind == question.kind));
    }

    fn add_ports(&self, response: &mut Message, targets: &[Target], service: &str) {
        let Ok(service) = self.name.child(service) else { return };
        let weight = (100 / targets.len()).max(1) as u16;
        let (mut ports, mut addresses) = (BTreeSet::new(), BTreeSet::new());
        for Target { address, port, host } in targets {
            let name = host.as_ref().map_or(Ok(service.clone()), |host| service.child(host));
            let (Ok(target), Some(port)) = (name, *port) else { continue };
            if addresses.insert((host, address)) {
                response.additionals.push(Record::address(&target, self.ttl, *address));
            }
            if ports.insert((host, port)) {
                self.add(response, Type::SRV, Data::Srv { priority: 0, weight, port, target });
            }
        }
    }

    fn add_name_servers(&self, response: &mut Message) {
        for (labels, addresses) in self.name_servers() {
            let Ok(name) = self.lookup.options.primary.child(&labels) else { continue };
            let glue =
                addresses.into_iter().map(|address| Record::address(&name, self.ttl, address));
            response.additionals.extend(glue);
            self.add(response, Type::NS, Data::Name(name));
        }
    }

    /// Labels and addresses of the Services in front of this server, or else of the server itself.
    fn name_servers(&self) -> BTreeSet<(String, Vec<IpAddr>)> {
        let cluster = &self.lookup.cluster;
        let slices = self.own.iter().flat_map(|address| cluster.slices_by_address.get(address));
        let mut servers: BTreeSet<_> = slices
            .filter_map(|slice| cluster.services.find(slice.namespace(), slice.service()))
            .map(|service| {
                (
                    format!("{}.{}.svc", service.name(), service.namespace()),
                    service.addresses().collect(),
                )
            })
            .collect_set();
        if servers.is_empty() {
            servers.insert((SERVER.to_owned(), self.own.clone()));
        }
        servers
    }
}
