//! Tunnel interfaces, under flannel's names.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;

use ipnet::Ipv4Net;
use nix::errno::Errno;
use nix::libc;

use super::Underlay;
use crate::Error;
use crate::link::{self, Link, Netlink, UP, mac_of};
use crate::netlink::attribute;

const TUN_DEVICE: &str = "/dev/net/tun";
const TUN_NAME: &str = "flannel0";

const VXLAN_ID: u16 = 1;
const VXLAN_LINK: u16 = 3;
const VXLAN_LOCAL: u16 = 4;
const VXLAN_LEARNING: u16 = 7;
const VXLAN_PORT: u16 = 15;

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
    pub fn vxlan(&self, Vxlan { vni, port }: Vxlan, underlay: &Underlay) -> Result<u32, Error> {
        let (netlink, name) = (Netlink::open()?, format!("flannel.{vni}"));
        let mac = vtep_mac(self.subnet);
        let wanted: [(u16, &[u8]); 3] = [
            (VXLAN_PORT, &port.to_be_bytes()),
            (VXLAN_LINK, &underlay.index.to_ne_bytes()),
            (VXLAN_LOCAL, &underlay.address.octets()),
        ];
        if let Some(link) = netlink.find(&name)? {
            self.check_owner(&link)?;
            let info = attribute(&link.attributes, libc::IFLA_LINKINFO);
            let data =
                info.and_then(|info| attribute(info, libc::IFLA_INFO_DATA)).unwrap_or_default();
            let has_mac = attribute(&link.attributes, libc::IFLA_ADDRESS) == Some(&mac);
            if has_mac && wanted.iter().all(|(kind, value)| attribute(data, *kind) == Some(value)) {
                return self.configure(&netlink, &name);
            }
            netlink.delete(&name)?;
        }
        let request = link::new(&name, 0, "vxlan", |data| {
            let data = data.number(VXLAN_ID, vni).bytes(VXLAN_LEARNING, &[0]);
            wanted.into_iter().fold(data, |data, (kind, value)| data.bytes(kind, value))
        });
        netlink.execute("create link", &name, request.bytes(libc::IFLA_ADDRESS, &mac))?;
        self.configure(&netlink, &name)
    }

    /// Creates or adopts `flannel-wg`. Returns its index.
    pub fn wireguard(&self) -> Result<u32, Error> {
        let (netlink, name) = (Netlink::open()?, super::wireguard::NAME);
        if let Some(link) = netlink.find(name)? {
            self.check_owner(&link)?;
        } else {
            netlink.execute("create link", name, link::new(name, 0, "wireguard", |data| data))?;
        }
        self.configure(&netlink, name)
    }

    fn check_owner(&self, link: &Link) -> Result<(), Error> {
        if link.alias.as_ref().map_or(self.takes_over, |alias| alias == self.owner) {
            return Ok(());
        }
        let owner = link.alias.as_deref().unwrap_or("another program").to_owned();
        Err(Error::ForeignTunnel { name: link.name.clone(), owner })
    }

    /// Creates `flannel0`.
    pub fn tun(&self) -> Result<Tun, Error> {
        let file =
            open_tun().map_err(Error::io("create", format!("{TUN_NAME} by {TUN_DEVICE}")))?;
        Ok(Tun { file, index: self.configure(&Netlink::open()?, TUN_NAME)? })
    }

    fn configure(&self, netlink: &Netlink, name: &str) -> Result<u32, Error> {
        let index = netlink.index(name)?;
        // The alias first: an interface that cannot be brought up must still be found and removed.
        netlink.execute(
            "set up",
            name,
            link::change(index, 0).string(libc::IFLA_IFALIAS, self.owner),
        )?;
        netlink.execute(
            "set up",
            name,
            link::change(index, UP).number(libc::IFLA_MTU, self.mtu),
        )?;
        netlink.address(index, Ipv4Net::from(self.subnet.network()).into())?;
        Ok(index)
    }
}

/// Deletes an owner's tunnels, except the one with the index `keep`.
pub fn remove_tunnels(owner: &str, keep: Option<u32>) -> Result<(), Error> {
    let netlink = Netlink::open()?;
    for link in netlink.links()? {
        if link.alias.as_deref() == Some(owner) && Some(link.index) != keep {
            netlink.delete(&link.name)?;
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
