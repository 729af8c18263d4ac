//! The addresses of one node's hollow pods.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The network's own address and the gateway's come before it.
const FIRST: u32 = 2;
/// Bounds the list of free addresses, whatever a status claims. No node has nearly so many pods.
const MAX_GAP: u32 = 1 << 16;

/// Allocator for the addresses of one range, the lowest free one first.
pub struct Addresses {
    base: u32,
    size: u32,
    /// Offsets from `base`.
    next: u32,
    returned: BTreeSet<u32>,
}

impl Addresses {
    pub fn new(network: Ipv4Addr, prefix: u8) -> Self {
        let size = 1_u32.checked_shl(32 - u32::from(prefix.min(32))).unwrap_or(u32::MAX);
        let base = u32::from(network) & !(size.wrapping_sub(1));
        Self { base, size, next: FIRST, returned: BTreeSet::new() }
    }

    pub fn take(&mut self) -> Option<Ipv4Addr> {
        let offset = self.returned.first().copied().unwrap_or(self.next);
        self.claim(Ipv4Addr::from(self.base.wrapping_add(offset)))
    }

    /// Takes this very address, if it is in the range and free.
    pub fn claim(&mut self, address: Ipv4Addr) -> Option<Ipv4Addr> {
        let offset = u32::from(address).wrapping_sub(self.base);
        if offset < self.next {
            return self.returned.remove(&offset).then_some(address);
        }
        if offset >= self.size.saturating_sub(1) || offset - self.next > MAX_GAP {
            return None;
        }
        self.returned.extend(self.next..offset);
        self.next = offset + 1;
        Some(address)
    }

    pub fn give_back(&mut self, address: Option<Ipv4Addr>) {
        self.returned.extend(address.map(|address| u32::from(address).wrapping_sub(self.base)));
        // Free addresses at the end need no list.
        while self.returned.last().is_some_and(|last| last.wrapping_add(1) == self.next) {
            self.returned.pop_last();
            self.next -= 1;
        }
        if self.returned.is_empty() {
            self.returned.clear(); // An emptied tree keeps its root.
        }
    }

    pub fn give_all_back(&mut self) {
        self.returned.clear();
        self.next = FIRST;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_free_address_comes_first_and_those_at_the_end_take_no_memory() {
        let address = |last| Some(Ipv4Addr::new(10, 0, 0, last));
        let mut all = Addresses::new(Ipv4Addr::new(10, 0, 0, 0), 29);
        assert_eq!([(); 5].map(|()| all.take()), [2, 3, 4, 5, 6].map(address));
        assert_eq!(all.take(), None);
        for last in [5, 3, 6] {
            all.give_back(address(last));
        }
        assert_eq!(all.returned, [3].into());
        assert_eq!([(); 3].map(|()| all.take()), [3, 5, 6].map(address));
        (2..=6).for_each(|last| all.give_back(address(last)));
        assert_eq!((all.next, all.returned.len()), (FIRST, 0));
    }
}
