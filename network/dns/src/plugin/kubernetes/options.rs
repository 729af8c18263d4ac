//! Options of `kubernetes`.

use crate::corefile::{Directive, Fault, Zones};
use crate::wire::Name;

const MAX_TTL: u32 = 3600;
const FORMS: &str = "kubeconfig FILE, namespaces NAME…, pods disabled|insecure|verified, \
                     endpoint_pod_names, ttl 0..3600, ignore empty_service or fallthrough [ZONES…]";

pub struct Options {
    pub zones: Zones,
    /// The first zone that is not a reverse zone: PTR records point into it.
    pub primary: Name,
    pub kubeconfig: Option<String>,
    /// Empty for all.
    pub namespaces: Vec<String>,
    pub pods: Pods,
    pub endpoint_pod_names: bool,
    pub ignore_empty_service: bool,
    pub ttl: u32,
    pub fallthrough: Zones,
}

#[derive(PartialEq)]
pub enum Pods {
    Disabled,
    Insecure,
    Verified,
}

impl Options {
    pub fn parse(directive: &Directive, default: &Zones) -> Result<Self, Fault> {
        let zones = directive.zones(&directive.arguments(), default)?;
        let is_reverse = |zone: &Name| {
            ["in-addr.arpa.", "ip6.arpa."].iter().any(|end| zone.as_str().ends_with(end))
        };
        let primary = zones.0.iter().find(|zone| !is_reverse(zone)).cloned();
        let mut options = Self {
            primary: primary.ok_or_else(|| directive.expected("a zone such as cluster.local"))?,
            zones,
            kubeconfig: None,
            namespaces: Vec::new(),
            pods: Pods::Disabled,
            endpoint_pod_names: false,
            ignore_empty_service: false,
            ttl: 5,
            fallthrough: Zones::default(),
        };
        directive.block.iter().try_for_each(|option| options.read(option))?;
        Ok(options)
    }

    fn read(&mut self, option: &Directive) -> Result<(), Fault> {
        match &option.words()[..] {
            ["kubeconfig", path] => self.kubeconfig = Some((*path).to_owned()),
            ["namespaces", _, ..] => {
                self.namespaces.extend(option.arguments().into_iter().map(str::to_owned))
            }
            ["pods", "disabled"] => self.pods = Pods::Disabled,
            ["pods", "insecure"] => self.pods = Pods::Insecure,
            ["pods", "verified"] => self.pods = Pods::Verified,
            ["endpoint_pod_names"] => self.endpoint_pod_names = true,
            ["ignore", "empty_service"] => self.ignore_empty_service = true,
            ["ttl", ttl] if option.value::<u32>(ttl)? <= MAX_TTL => self.ttl = option.value(ttl)?,
            ["fallthrough", zones @ ..] => self.fallthrough = option.zones(zones, &Zones::all())?,
            _ => return Err(option.expected(FORMS)),
        }
        Ok(())
    }
}
