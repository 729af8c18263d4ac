//! Contents of a leaf certificate: subject, usage, names and addresses.

use std::net::IpAddr;

use time::Duration;

/// Certificates start slightly in the past to allow for clock skew.
pub(crate) const BACKDATE: Duration = Duration::minutes(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    Server,
    Client,
    /// A peer, or an etcd server, which also dials itself.
    Both,
}

/// The contents of a leaf certificate, before it is signed.
#[derive(Clone, Debug)]
pub struct Leaf {
    pub common_name: String,
    pub organization: Option<String>,
    pub usage: Usage,
    pub dns_names: Vec<String>,
    pub ip_addresses: Vec<IpAddr>,
}

impl Leaf {
    pub fn client(common_name: impl Into<String>, organization: Option<&str>) -> Self {
        Self {
            common_name: common_name.into(),
            organization: organization.map(str::to_owned),
            usage: Usage::Client,
            dns_names: Vec::new(),
            ip_addresses: Vec::new(),
        }
    }
}
