//! Listing, adding and removing servers, on the server that is asked.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, bail};
use axum::http::Request;
use base::order::Order;
use run_process::inside::is_inside;
use serde_json::Value;
use settings::flags::node_name;
use settings::server::server_url;
use store::membership::Refusal;
use store::{Embedded, Member};
use tokio::sync::watch;

use crate::member::MAX_LEARNERS;
use crate::protocol::{Accepted, Applicant, Listed, NO_MEMBER, refused};
use crate::roster::{Record, Roster};

/// The refusal to remove an isolated control plane.
pub const FIXED_MEMBERS: &str = "the control planes of an isolated cluster cannot be removed, because their \
    number is fixed; `coracle node stop NAME` stops one, and a damaged one is rebuilt when it starts";

pub struct Membership {
    /// This server, as it would apply.
    pub own: Applicant,
    /// `None` with an external etcd.
    pub store: Option<Arc<Embedded>>,
    pub roster: Roster,
    pub serving: watch::Receiver<Vec<SocketAddr>>,
    pub admin: kube::Client,
}

/// A server by its record, its member of the store, or both.
struct Known {
    /// The member's id until it has told its name.
    name: String,
    record: Option<Record>,
    member: Option<Member>,
    is_serving: bool,
}

impl Known {
    /// True for a learner that does not serve: a join that has just begun, or was given up.
    fn is_attempt(&self) -> bool {
        !self.is_serving && self.member.as_ref().is_some_and(|member| member.is_learner)
    }
}

impl Membership {
    pub async fn list(&self) -> anyhow::Result<Vec<Listed>> {
        let listed = |known: Known| {
            let role = match (&self.store, known.member) {
                (None, _) => "external",
                (Some(_), None) => NO_MEMBER,
                (Some(store), Some(member)) if store.leader() == Some(member.id) => "leader",
                (Some(_), Some(member)) if member.is_learner => "learner",
                (Some(_), Some(_)) => "voter",
            };
            let (url, vip) =
                known.record.map(|record| (record.url(), record.vip)).unwrap_or_default();
            let isolated = is_inside();
            Listed {
                name: known.name,
                url,
                role: role.to_owned(),
                serving: known.is_serving,
                vip,
                isolated,
            }
        };
        Ok(self.known().await?.into_iter().map(listed).collect())
    }

    /// Adds a learner, which cannot cost the quorum if it never starts.
    pub async fn add(&self, applicant: &Applicant) -> anyhow::Result<Accepted> {
        check(&self.own, applicant).map_err(|reason| refused(400, reason))?;
        let known = self.known().await?;
        if known.iter().all(|known| known.name != applicant.name || known.is_attempt()) {
            self.check_node(applicant).await?;
        }
        for former in superseded(&known, applicant)? {
            self.remove_member(former).await?;
            // Without a record, the Node of an attempt's name may be another host's.
            if former.name != applicant.name && (former.record.is_some() || !former.is_attempt()) {
                self.forget(&former.name).await?;
            }
        }
        let (Some(store), Some(url)) = (&self.store, &applicant.peer_url) else {
            return Ok(Accepted::default());
        };
        let (added, mut members) = match store.member_add(std::slice::from_ref(url), true).await {
            Err(store::Error::Membership(Refusal::Unhealthy)) => {
                bail!(
                    "a server is down (see `coracle server ls`); start it, or join with --replace NAME"
                )
            }
            added => added?,
        };
        tracing::info!("server {} joins as a learner at {url}", applicant.name);
        members.retain(|member| member.id != added.id);
        members.order_by_key(|member| member.id != store.member_id());
        Ok(Accepted { peers: members.into_iter().map(|member| member.peer_urls).collect() })
    }

    pub async fn remove(&self, name: &str) -> anyhow::Result<()> {
        if is_inside() {
            return Err(refused(409, FIXED_MEMBERS));
        }
        if name == self.own.name {
            return Err(refused(409, "a server cannot remove itself; ask another"));
        }
        let known = self.known().await?.into_iter().find(|known| known.name == name);
        let known = known
            .ok_or_else(|| refused(404, "there is no such server; see `coracle server ls`"))?;
        self.remove_member(&known).await?;
        self.forget(name).await
    }

    async fn remove_member(&self, known: &Known) -> anyhow::Result<()> {
        let (Some(store), Some(member)) = (&self.store, &known.member) else { return Ok(()) };
        match store.member_remove(member.id).await {
            Err(store::Error::Membership(Refusal::Unhealthy)) => {
                bail!("the others would have no quorum; remove the lost servers first")
            }
            removed => Ok(removed.map(drop)?),
        }
    }

    /// The record goes last, so that an interrupted removal can be repeated.
    async fn forget(&self, name: &str) -> anyhow::Result<()> {
        if node_name(name).is_ok() {
            self.node("DELETE", name).await.context("cannot delete its Node")?;
        }
        self.roster.delete(name).await?;
        tracing::info!("server {name} is removed");
        Ok(())
    }

    /// Refuses the name of a Node that is Ready on another host.
    async fn check_node(&self, applicant: &Applicant) -> anyhow::Result<()> {
        let node = self.node("GET", &applicant.name).await?;
        let items = |name: &str| node["status"][name].as_array().into_iter().flatten();
        let is_ready =
            items("conditions").any(|one| one["type"] == "Ready" && one["status"] == "True");
        let address = applicant.address.ip().to_string();
        if is_ready && items("addresses").all(|one| one["address"] != address) {
            return Err(refused(
                409,
                format!(
                    "another host is the Node {}; choose a name with --node-name, or delete that Node",
                    applicant.name
                ),
            ));
        }
        Ok(())
    }

    async fn node(&self, method: &str, name: &str) -> anyhow::Result<Value> {
        let request = Request::builder().method(method).uri(format!("/api/v1/nodes/{name}"));
        match self.admin.request(request.body(Vec::new())?).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(Value::Null),
            answer => Ok(answer?),
        }
    }

    async fn known(&self) -> anyhow::Result<Vec<Known>> {
        let records = self.roster.list().await?;
        let members = self.store.as_ref().map(|store| store.known_members()).unwrap_or_default();
        Ok(combine(records, members, &self.serving.borrow()))
    }
}

fn combine(records: Vec<Record>, mut members: Vec<Member>, serving: &[SocketAddr]) -> Vec<Known> {
    let mut all = Vec::new();
    for record in records {
        let member = members.extract_if(.., |member| member.name == record.name).next();
        let is_serving = serving.contains(&record.address);
        all.push(Known { name: record.name.clone(), record: Some(record), member, is_serving });
    }
    for member in members {
        let name =
            if member.name.is_empty() { format!("{:x}", member.id) } else { member.name.clone() };
        all.push(Known { name, record: None, member: Some(member), is_serving: false });
    }
    all
}

fn check(own: &Applicant, applicant: &Applicant) -> Result<(), String> {
    node_name(&applicant.name).map_err(|fault| format!("name: {fault}"))?;
    applicant
        .peer_url
        .as_deref()
        .map(server_url)
        .transpose()
        .map_err(|fault| format!("peerUrl: {fault}"))?;
    if own.address.ip().is_loopback() != applicant.address.ip().is_loopback() {
        return Err(format!(
            "{} and {} cannot reach each other; give both an --advertise-address",
            own.address, applicant.address
        ));
    }
    let version = base::version::Minor::current().to_string();
    if let Some(other) = applicant.version.as_ref().filter(|other| **other != version) {
        return Err(format!(
            "the cluster is Kubernetes {version}, and this server would be {other}; start it with --kubernetes-version {version}"
        ));
    }
    // Only a new server is asked for it, since the servers of a cluster are hardened in turn.
    let is_new = applicant.version.is_some();
    if is_new && own.is_hardened == Some(true) && applicant.is_hardened == Some(false) {
        return Err(format!(
            "server {} has --hardened, and this server would admit what it refuses; start it with --hardened",
            own.name
        ));
    }
    for (flag, value) in &own.flags {
        if let Some(other) = applicant.flags.get(flag).filter(|other| *other != value) {
            let is_of_k3s = value == "given"
                && (flag.starts_with("--local-path") || flag.starts_with("--load-balancer"));
            let hint = if is_of_k3s {
                "; --k3s-defaults brings all that k3s's settings imply"
            } else {
                ""
            };
            return Err(format!(
                "{flag} must be the same on all servers: it is {value} there and {other} here{hint}"
            ));
        }
    }
    Ok(())
}

/// The servers that make way: the one named, the applicant's own former self, and attempts in its way.
fn superseded<'a>(known: &'a [Known], applicant: &Applicant) -> anyhow::Result<Vec<&'a Known>> {
    let mut found = Vec::new();
    for server in known {
        let Known { name, record, member, is_serving } = server;
        let mut peer_urls = member.iter().flat_map(|member| &member.peer_urls);
        let has_address = record.as_ref().is_some_and(|record| record.address == applicant.address)
            || peer_urls.any(|url| Some(url) == applicant.peer_url.as_ref());
        let has_name = *name == applicant.name;
        let never_voted = member.as_ref().is_some_and(|member| member.is_learner);
        let is_former_self =
            has_address && (has_name || never_voted) || has_name && server.is_attempt();
        if applicant.replaces.as_ref() == Some(name) || is_former_self {
            if *is_serving {
                // No refusal: the lease of a server that was just lost is about to expire.
                bail!("server {name} is still serving; stop it, or use `coracle server rm {name}`");
            }
            found.push(server);
        } else if has_name || has_address {
            let flag = if has_name { "--node-name" } else { "--advertise-address" };
            return Err(refused(
                409,
                format!(
                    "server {name} has this {flag}; choose another, or take its place with --replace {name}"
                ),
            ));
        }
    }
    let learners = known.iter().flat_map(|known| &known.member).filter(|member| member.is_learner);
    if learners.count() >= MAX_LEARNERS && !found.iter().any(|former| former.is_attempt()) {
        found.extend(known.iter().find(|known| known.is_attempt()));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_named_server_or_the_former_self_makes_way() {
        let address = |host| SocketAddr::from(([10, 0, 0, host], 6443));
        let peer = |host: u8| format!("https://10.0.0.{host}:2380");
        let record = |(name, host): (&str, u8)| Record {
            external: Default::default(),
            name: name.into(),
            address: address(host),
            cluster_cidr: network::cidr::DEFAULT_CLUSTER_CIDR.into(),
            vip: None,
            dns: None,
            has_volumes: false,
            reports_keys: true,
            reads_bin_pages: true,
            copy: None,
        };
        let member = |(name, host): (&str, u8)| Member {
            id: host.into(),
            name: name.into(),
            peer_urls: vec![peer(host)],
            is_learner: name.is_empty(),
            ..Member::default()
        };
        let members = [("up", 1), ("lost", 2), ("", 3)].map(member);
        let known =
            combine([("up", 1), ("lost", 2)].map(record).into(), members.into(), &[address(1)]);
        for (name, host, replaces, outcome) in [
            ("new", 9, None, "[]"),
            ("new", 9, Some("lost"), "[\"lost\"]"),
            ("lost", 2, None, "[\"lost\"]"),
            ("new", 3, None, "[\"3\"]"),
            ("lost", 9, None, "--node-name"),
            ("new", 2, None, "--advertise-address"),
            ("new", 9, Some("up"), "still serving"),
            ("up", 1, None, "still serving"),
        ] {
            let applicant = Applicant {
                name: name.into(),
                address: address(host),
                peer_url: Some(peer(host)),
                replaces: replaces.map(String::from),
                version: None,
                flags: Default::default(),
                is_hardened: None,
            };
            let text = match superseded(&known, &applicant) {
                Ok(found) => format!("{:?}", found.iter().map(|one| &one.name).collect::<Vec<_>>()),
                Err(error) => error.to_string(),
            };
            assert!(text.contains(outcome), "{name} at {host}: {text}");
        }
    }

    #[test]
    fn a_hardened_server_admits_no_new_one_that_is_not() {
        let server = |is_new: bool, is_hardened| Applicant {
            name: "s".into(),
            address: SocketAddr::from(([10, 0, 0, 9], 6443)),
            peer_url: None,
            replaces: None,
            version: is_new.then(|| base::version::Minor::current().to_string()),
            flags: Default::default(),
            is_hardened,
        };
        for (own, is_new, applicant, is_admitted) in [
            (true, true, Some(false), false),
            (true, true, Some(true), true),
            (true, true, None, true),
            (true, false, Some(false), true),
            (false, true, Some(true), true),
            (false, true, Some(false), true),
        ] {
            let verdict = check(&server(false, Some(own)), &server(is_new, applicant));
            assert_eq!(verdict.is_ok(), is_admitted, "{own} {is_new} {applicant:?}: {verdict:?}");
        }
    }

    #[test]
    fn abandoned_attempts_block_no_join() -> anyhow::Result<()> {
        let attempt = |id: usize| Member {
            id: id as u64,
            name: format!("s{id}"),
            is_learner: true,
            ..Member::default()
        };
        for (attempts, name, expected) in [
            (2, "new", ""),
            (2, "s2", "s2"),
            (MAX_LEARNERS, "new", "s1"),
            (MAX_LEARNERS, "s2", "s2"),
        ] {
            let known = combine(Vec::new(), (1..=attempts).map(attempt).collect(), &[]);
            let applicant = Applicant {
                name: name.into(),
                address: SocketAddr::from(([10, 0, 0, 9], 6443)),
                peer_url: Some("https://10.0.0.9:2380".into()),
                replaces: None,
                version: None,
                flags: Default::default(),
                is_hardened: None,
            };
            let found = superseded(&known, &applicant)?;
            let names: String = found.iter().map(|one| one.name.as_str()).collect();
            assert_eq!(names, expected, "{name} after {attempts}");
        }
        Ok(())
    }
}
