//! A cheap look for changes of any firewall.

use super::legacy::Outline;
use crate::nftables::{Family, Kernel};

/// Watches the network namespace in which it is first asked.
#[derive(Default)]
pub struct Changes {
    kernel: Option<Kernel>,
    seen: Option<(Option<u32>, [Option<Outline>; 2])>,
}

impl Changes {
    /// True at first, and if nftables or a filter table of iptables-legacy has changed since the last call.
    /// That which cannot be read counts as absent.
    pub fn happened(&mut self) -> bool {
        if self.seen.is_none() {
            self.kernel = Kernel::open().ok();
        }
        let generation = self.kernel.as_ref().and_then(|kernel| kernel.generation().ok());
        let legacy = [Family::Ip, Family::Ip6].map(|family| Outline::read(family).ok().flatten());
        self.seen.replace((generation, legacy)) != self.seen
    }
}
