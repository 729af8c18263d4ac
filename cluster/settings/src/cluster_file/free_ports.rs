//! kind's port mappings without a `hostPort`. Each gets a free port at the first start, and keeps it.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;
use std::path::Path;

use anyhow::Context;

use crate::{Record, Role, Values, key};

/// A value of `--publish` without its host port.
#[derive(Clone, Debug)]
pub(super) struct Mapping {
    pub address: Option<String>,
    /// `NODEPORT/PROTOCOL@NODE`.
    pub target: String,
}

impl Mapping {
    pub(super) fn at(&self, port: impl std::fmt::Display) -> String {
        match &self.address {
            Some(address) => format!("{address}:{port}:{}", self.target),
            None => format!("{port}:{}", self.target),
        }
    }

    /// The host port of a recorded value, if that value is of this mapping.
    fn port_in<'a>(&self, published: &'a str) -> Option<&'a str> {
        published.rsplit(':').nth(1).filter(|port| is_same_port(&self.at(port), published))
    }

    /// A free port, and the socket that keeps the next mapping from getting it too.
    fn reserve(&self) -> std::io::Result<(u16, OwnedFd)> {
        let any = (Ipv4Addr::UNSPECIFIED, 0);
        if self.target.contains("/udp") {
            let socket = UdpSocket::bind(any)?;
            return Ok((socket.local_addr()?.port(), socket.into()));
        }
        let socket = TcpListener::bind(any)?;
        Ok((socket.local_addr()?.port(), socket.into()))
    }
}

/// Compares two values of `--publish`. 0.3.0 has recorded a mapping without a `listenAddress` with 0.0.0.0.
fn is_same_port(first: &str, second: &str) -> bool {
    const ALL_ADDRESSES: &str = "0.0.0.0:";
    first.trim_start_matches(ALL_ADDRESSES) == second.trim_start_matches(ALL_ADDRESSES)
}

/// Adds the mappings to `values`. `former` is the data directory of a cluster that has run.
pub(super) fn publish(
    mappings: &[Mapping],
    former: Option<&Path>,
    values: &mut Values,
) -> anyhow::Result<()> {
    if mappings.is_empty() {
        return Ok(());
    }
    let mut record = former.map(Record::of_directory).transpose()?.flatten().unwrap_or_default();
    let given = values.clone().take(key!("publish")).unwrap_or_default();
    let mut chosen = record.values.take(key!("publish")).unwrap_or_default();
    chosen.retain(|published| !given.iter().any(|fixed| is_same_port(fixed, published)));
    let mut words = Vec::new();
    let mut sockets = Vec::new();
    for mapping in mappings {
        let recorded = chosen
            .iter()
            .enumerate()
            .find_map(|(index, published)| Some((index, mapping.at(mapping.port_in(published)?))));
        let published = match recorded {
            Some((index, published)) => {
                chosen.remove(index);
                published
            }
            None => {
                let (port, socket) = mapping
                    .reserve()
                    .context("extraPortMappings: no port is free; give a hostPort")?;
                sockets.push(socket);
                mapping.at(port)
            }
        };
        words.push(key!("publish").flag(published));
    }
    values.append(Values::read(&Role::Up.command(), &words, Path::new("/"))?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::node_flags::set_published;

    #[test]
    fn a_recorded_port_is_kept_only_for_the_same_mapping() {
        let mapping = Mapping { address: Some("[::1]".to_owned()), target: "80/tcp@1".to_owned() };
        assert_eq!(mapping.port_in("[::1]:40000:80/tcp@1"), Some("40000"));
        for other in ["0.0.0.0:40000:80/tcp@1", "[::1]:40000:80/udp@1", "[::1]:1:80/tcp@2", "1:80"]
        {
            assert_eq!(mapping.port_in(other), None, "{other}");
        }
    }

    #[test]
    fn the_ports_that_0_3_0_has_chosen_stay_at_the_addresses_of_the_file() -> anyhow::Result<()> {
        let data_dir = tempfile::tempdir()?;
        let items = ["0.0.0.0:8080:80/tcp@1", "0.0.0.0:1001:80/tcp@1", "0.0.0.0:1002:80/tcp@1"];
        let mut record = Record::default();
        set_published(&mut record.values, &items.map(str::to_owned))?;
        record.write(data_dir.path())?;

        let mut values = Values::default();
        set_published(&mut values, &["8080:80/tcp@1".to_owned()])?;
        let mappings = [None, Some("0.0.0.0".to_owned())]
            .map(|address| Mapping { address, target: "80/tcp@1".to_owned() });
        publish(&mappings, Some(data_dir.path()), &mut values)?;
        assert_eq!(
            values.take(key!("publish")).unwrap_or_default(),
            ["8080:80/tcp@1", "1001:80/tcp@1", "0.0.0.0:1002:80/tcp@1"]
        );
        Ok(())
    }
}
