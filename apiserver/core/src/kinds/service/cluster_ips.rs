//! Choice of a Service's cluster IPs, one for each of its families.

use std::net::IpAddr;

use ipnet::IpNet;
use objects::fields::{items, text};
use objects::validation::FieldError;
use resources::Status;
use serde_json::Value;

use super::in_use::InUse;
use super::network::{family, is_usable, pick_address};
use crate::clock::Sources;

/// The addresses of a Service. Objects from before dual stack have only `clusterIP`.
pub fn held_addresses(service: &Value) -> Vec<IpAddr> {
    if text(service, "spec.type") == "ExternalName" {
        return Vec::new();
    }
    let second = service["spec"]["clusterIPs"][1].as_str().unwrap_or_default();
    [text(service, "spec.clusterIP"), second].into_iter().flat_map(str::parse).collect()
}

/// Checks the addresses that `new` asks for, and takes the missing ones from the first of `ranges` that
/// has one free.
pub fn fill(
    ranges: &[IpNet],
    sources: &dyn Sources,
    in_use: &InUse,
    old: Option<&Value>,
    new: &mut Value,
) -> Result<(), Status> {
    if text(new, "spec.type") == "ExternalName" || text(new, "spec.clusterIP") == "None" {
        return Ok(());
    }
    let (name, families) = (text(new, "metadata.name"), items(new, "spec.ipFamilies"));
    let (own, asked) = (old.map(held_addresses).unwrap_or_default(), held_addresses(new));
    let mut ips = items(new, "spec.clusterIPs").to_vec();
    for address in asked.iter().filter(|address| !own.contains(address)) {
        if let Some(fault) = fault(ranges, in_use, *address) {
            ips.resize(families.len(), "".into());
            let detail = format!("failed to allocate IP {address}: {fault}");
            let error = FieldError::invalid("spec.clusterIPs", ips, detail);
            return Err(Status::invalid("", "Service", name, &[error]));
        }
    }
    let missing = families.get(ips.len().max(asked.len())..).unwrap_or_default();
    for wanted in missing {
        let mut ranges = ranges.iter().filter(|range| wanted == family(range.addr()));
        let is_taken = |address| in_use.has_address(address);
        let chosen = ranges.find_map(|range| pick_address(*range, sources, is_taken));
        let full =
            || format!("failed to allocate a serviceIP for Service \"{name}\": range is full");
        ips.push(chosen.ok_or_else(|| Status::internal(full()))?.to_string().into());
    }
    if !missing.is_empty() {
        new["spec"]["clusterIP"] = ips[0].clone();
        new["spec"]["clusterIPs"] = ips.into();
    }
    Ok(())
}

fn fault(ranges: &[IpNet], in_use: &InUse, address: IpAddr) -> Option<String> {
    if ranges.iter().any(|range| is_usable(*range, address)) {
        return in_use.has_address(address).then(|| "provided IP is already allocated".into());
    }
    // Upstream's two texts for one fault.
    Some(match ranges.iter().find(|range| family(range.addr()) == family(address)) {
        Some(range) if in_use.dry_run => format!(
            "the provided IP ({address}) is not in the valid range. The range of valid IPs is {range}"
        ),
        _ => "the provided network does not match the current range".to_owned(),
    })
}
