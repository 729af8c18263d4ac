//! Tunnel interfaces, under flannel's names.

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;

use futures::TryStreamExt;
use ipnet::Ipv4Net;
use nix::errno::Errno;
use nix::libc;
use rtnetlink::packet_route::link::{InfoData, InfoVxlan, LinkAttribute, LinkInfo, LinkMessage};
use rtnetlink::{LinkUnspec, LinkVxlan, LinkWireguard};

use super::Underlay;
use crate::Error;
use crate::link::{Netlink, mac_of, name_of};

const TUN_DEVICE: &str = "/dev/net/tun";
const TUN_NAME: &str = "flannel0";

/// Properties of a tunnel of any kind.
#[derive(Clone, Copy, Debug)]
pub struct Tunnel<'a> {
    /// Its alias.
    pub owner: &'a str,
    /// True if an interface without an alias, as a stock flannel leaves it, may be replaced.
    pub takes_over: bool,
    /// The node's range, whose very first address the tunnel gets.
    pub subnet: Ipv4Net,
    pub mtu: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vxlan {
    pub vni: u32,
    pub port: u16,
}

/// A TUN interface. It exists while its file is open.
#[derive(Debug)]
pub struct Tun {
    /// Non-blocking; each read and write is one IP packet.
    pub file: File,
    pub index: u32,
}

/// Derived from the range, so that it is known before the interface exists and outlasts it.
pub fn vtep_mac(subnet: Ipv4Net) -> [u8; 6] {
    mac_of(subnet.network())
}

impl Tunnel<'_> {
    /// Creates or adopts `flannel.<VNI>`. Returns its index.
    pub async fn vxlan(
        &self,
        Vxlan { vni, port }: Vxlan,
        underlay: &Underlay,
    ) -> Result<u32, Error> {
        let (netlink, name) = (Netlink::open()?, format!("flannel.{vni}"));
        let mac = vtep_mac(self.subnet).to_vec();
        let wanted = [
            InfoVxlan::Port(port),
            InfoVxlan::Link(underlay.index),
            InfoVxlan::Local(underlay.address),
        ];
        if let Some(link) = netlink.find(&name).await? {
            self.check_owner(&link)?;
            let has_mac = link.attributes.contains(&LinkAttribute::Address(mac.clone()));
            if has_mac && wanted.iter().all(|info| has_info(&link, info)) {
                return self.configure(&netlink, &name).await;
            }
            netlink.delete(&name).await?;
        }
        let link = LinkVxlan::new(&name, vni).learning(false).address(mac);
        let link = wanted.into_iter().fold(link, |link, info| link.append_info_data(info));
        let added = netlink.handle.link().add(link.build()).execute().await;
        added.map_err(Error::netlink("create link", name.as_str()))?;
        self.configure(&netlink, &name).await
    }

    /// Creates or adopts `flannel-wg`. Returns its index.
    pub async fn wireguard(&self) -> Result<u32, Error> {
        let (netlink, name) = (Netlink::open()?, super::wireguard::NAME);
        if let Some(link) = netlink.find(name).await? {
            self.check_owner(&link)?;
        } else {
            let added = netlink.handle.link().add(LinkWireguard::new(name).build()).execute().await;
            added.map_err(Error::netlink("create link", name))?;
        }
        self.configure(&netlink, name).await
    }

    fn check_owner(&self, link: &LinkMessage) -> Result<(), Error> {
        if alias(link).map_or(self.takes_over, |alias| alias == self.owner) {
            return Ok(());
        }
        let owner = alias(link).unwrap_or("another program").to_owned();
        Err(Error::ForeignTunnel { name: name_of(link).unwrap_or_default(), owner })
    }

    /// Creates `flannel0`.
    pub async fn tun(&self) -> Result<Tun, Error> {
        let file =
            open_tun().map_err(Error::io("create", format!("{TUN_NAME} by {TUN_DEVICE}")))?;
        Ok(Tun { file, index: self.configure(&Netlink::open()?, TUN_NAME).await? })
    }

    async fn configure(&self, netlink: &Netlink, name: &str) -> Result<u32, Error> {
        let index = netlink.index(name).await?;
        let mut alias = LinkUnspec::new_with_index(index).build();
        alias.attributes.push(LinkAttribute::IfAlias(self.owner.to_owned()));
        // The alias first: an interface that cannot be brought up must still be found and removed.
        for change in [alias, LinkUnspec::new_with_index(index).mtu(self.mtu).up().build()] {
            netlink
                .handle
                .link()
                .set(change)
                .execute()
                .await
                .map_err(Error::netlink("set up", name))?;
        }
        netlink.address(index, self.subnet.network(), Ipv4Addr::BITS as u8).await?;
        Ok(index)
    }
}

/// Deletes an owner's tunnels, except the one with the index `keep`.
pub async fn remove_tunnels(owner: &str, keep: Option<u32>) -> Result<(), Error> {
    let netlink = Netlink::open()?;
    let links: Result<Vec<_>, _> = netlink.handle.link().get().execute().try_collect().await;
    for link in links.map_err(Error::netlink("list", "links"))? {
        if alias(&link) == Some(owner) && Some(link.header.index) != keep {
            netlink.delete(&name_of(&link).unwrap_or_default()).await?;
        }
    }
    Ok(())
}

fn open_tun() -> io::Result<File> {
    let file =
        File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open(TUN_DEVICE)?;
    // SAFETY: `ifreq` is plain data, for which zeros are valid.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    for (to, byte) in request.ifr_name.iter_mut().zip(TUN_NAME.bytes()) {
        *to = byte as libc::c_char;
    }
    request.ifr_ifru.ifru_flags = (libc::IFF_TUN | libc::IFF_NO_PI) as libc::c_short;
    // SAFETY: TUNSETIFF reads and writes one `ifreq`, which outlives the call.
    Errno::result(unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETIFF, &raw mut request) })?;
    Ok(file)
}

fn alias(link: &LinkMessage) -> Option<&str> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::IfAlias(alias) => Some(alias.as_str()),
        _ => None,
    })
}

fn has_info(link: &LinkMessage, wanted: &InfoVxlan) -> bool {
    let has = |info: &LinkInfo| matches!(info, LinkInfo::Data(InfoData::Vxlan(all)) if all.contains(wanted));
    link.attributes
        .iter()
        .any(|one| matches!(one, LinkAttribute::LinkInfo(infos) if infos.iter().any(has)))
}
