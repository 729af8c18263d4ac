//! Options of `forward`.

use std::sync::Arc;
use std::time::Duration;

use certs::{ClientConfigFiles, LiveClient, Pair, Protocol, Trust};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;

use crate::corefile::{Directive, Fault, Zones};
use crate::files::Files;
use crate::plugin::Transport;

/// Default of `max_concurrent`, as kubeadm sets it: each query holds a socket.
const MAX_CONCURRENT: usize = 1000;
const FORMS: &str = "except ZONES…, force_tcp, prefer_udp, expire DURATION, max_fails N, \
                     health_check DURATION, max_concurrent N, policy random|round_robin|sequential, \
                     tls [[CERT KEY] CA] or tls_servername NAME";

pub struct Options {
    pub except: Zones,
    /// `None` uses the client's.
    pub transport: Option<Transport>,
    /// Time for which an idle connection is used again.
    pub expire: Duration,
    /// An upstream with more consecutive failures is tried last; 0 for never.
    pub max_fails: u32,
    /// Least time between probes of such an upstream.
    pub health_check: Duration,
    pub max_concurrent: usize,
    pub policy: Policy,
    /// `None` trusts the system's authorities.
    tls: Option<Arc<ClientConfig>>,
    pub server_name: Option<ServerName<'static>>,
}

pub enum Policy {
    Random,
    RoundRobin,
    Sequential,
}

impl Options {
    pub fn parse(directive: &Directive, files: &Files) -> Result<Self, Fault> {
        let mut options = Self {
            except: Zones::default(),
            transport: None,
            expire: Duration::from_secs(10),
            max_fails: 2,
            health_check: Duration::from_millis(500),
            max_concurrent: MAX_CONCURRENT,
            policy: Policy::Random,
            tls: None,
            server_name: None,
        };
        directive.block.iter().try_for_each(|option| options.read(option, files))?;
        Ok(options)
    }

    fn read(&mut self, option: &Directive, files: &Files) -> Result<(), Fault> {
        let file = |path: &str| files.read(path).map_err(|reason| option.fault(reason));
        let tls = |authority: &str, pair: Option<Pair>| {
            let config = certs::client_config(&file(authority)?, pair.as_ref());
            config.map(Some).map_err(|error| option.fault(base::error::chain(&error)))
        };
        match option.words()[..] {
            ["except", _, ..] => {
                self.except.0.extend(option.zones(&option.arguments(), &Zones::default())?.0)
            }
            ["force_tcp"] => self.transport = Some(Transport::Tcp),
            ["prefer_udp"] => self.transport = self.transport.or(Some(Transport::Udp)),
            ["expire", time] => self.expire = option.duration(time)?,
            ["max_fails", number] => self.max_fails = option.value(number)?,
            ["health_check", time] => self.health_check = option.duration(time)?,
            ["max_concurrent", number] => {
                self.max_concurrent = option.value::<std::num::NonZeroU32>(number)?.get() as usize;
            }
            ["policy", "random"] => self.policy = Policy::Random,
            ["policy", "round_robin"] => self.policy = Policy::RoundRobin,
            ["policy", "sequential"] => self.policy = Policy::Sequential,
            ["tls"] => self.tls = None,
            ["tls", authority] => self.tls = tls(authority, None)?,
            ["tls", certificate, key, authority] => {
                self.tls = tls(
                    authority,
                    Some(Pair { certificate: file(certificate)?, key: file(key)? }),
                )?;
            }
            ["tls_servername", name] => {
                self.server_name =
                    Some(name.to_owned().try_into().map_err(|error| option.fault(error))?);
            }
            _ => return Err(option.expected(FORMS)),
        }
        Ok(())
    }

    pub fn tls(&self) -> Result<Arc<ClientConfig>, String> {
        let mut config = Arc::unwrap_or_clone(match &self.tls {
            Some(config) => config.clone(),
            None => {
                let files =
                    ClientConfigFiles::open("forward", None, Trust::System, Protocol::default());
                LiveClient::from(files.map_err(|error| base::error::chain(&error))?).current()
            }
        });
        config.alpn_protocols.clear();
        Ok(Arc::new(config))
    }
}
