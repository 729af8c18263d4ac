//! The connection to systemd-logind over the system bus.

use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

use crate::runtime::host::dbus::Argument::Text;
use crate::runtime::host::dbus::Connection;

const BUS: &str = "org.freedesktop.DBus";
const LOGIND: &str = "org.freedesktop.login1";
const MANAGER: &str = "org.freedesktop.login1.Manager";
const SIGNAL: &str = "PrepareForShutdown";

pub struct Logind(Connection);

impl Logind {
    pub async fn connect(bus: &Path) -> io::Result<Self> {
        let mut bus = Connection::open(bus, Some(SIGNAL)).await?;
        bus.call(BUS, &format!("{BUS}.Hello"), &[]).await?;
        let rule =
            format!("type='signal',sender='{LOGIND}',interface='{MANAGER}',member='{SIGNAL}'");
        bus.call(BUS, &format!("{BUS}.AddMatch"), &[Text(&rule)]).await?;
        Ok(Self(bus))
    }

    pub async fn max_delay(&mut self) -> io::Result<Duration> {
        let arguments = [MANAGER, "InhibitDelayMaxUSec"].map(Text);
        let variant = self.0.call(LOGIND, &format!("{BUS}.Properties.Get"), &arguments).await?;
        Ok(Duration::from_micros(variant.last_chunk().copied().map_or(0, u64::from_le_bytes)))
    }

    /// A shutdown waits until the descriptor is closed.
    pub async fn inhibit(&mut self) -> io::Result<OwnedFd> {
        let arguments = ["shutdown", "kubelet", "Pods need time to end", "delay"].map(Text);
        self.0.call(LOGIND, &format!("{MANAGER}.Inhibit"), &arguments).await?;
        self.0.take_descriptor().ok_or_else(|| io::Error::other("Inhibit has returned no lock"))
    }

    /// Waits until a shutdown begins (true) or is cancelled.
    pub async fn is_shutting_down(&mut self) -> io::Result<bool> {
        Ok(self.0.signal().await?.starts_with(&[1]))
    }
}
