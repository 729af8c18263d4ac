//! The arithmetic of the budget.

/// The reserve is a quarter of the limit within these bounds, and never more than half of it.
const MIN_RESERVE: usize = 384;
const MAX_RESERVE: usize = 16_384;
/// Each purpose has this part of the budget to itself.
const SHARE_DIVISOR: usize = 16;

/// What descriptors are used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The other members of the store.
    Peers,
    /// The store's clients.
    Store,
    Api,
    /// The kubelet's server with its streams, and health ports.
    Node,
    Dns,
    /// What is relayed to pods: Services in user space, Ingress and host ports.
    Services,
    /// What is relayed from pods to the outside.
    Egress,
}

impl Purpose {
    const ALL: [Self; 7] =
        [Self::Peers, Self::Store, Self::Api, Self::Node, Self::Dns, Self::Services, Self::Egress];

    fn is_of_pods(self) -> bool {
        match self {
            Self::Peers | Self::Store | Self::Api | Self::Node => false,
            Self::Dns | Self::Services | Self::Egress => true,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Peers => "the store's peers",
            Self::Store => "the store's clients",
            Self::Api => "the API",
            Self::Node => "the node",
            Self::Dns => "DNS",
            Self::Services => "Services, Ingress and host ports",
            Self::Egress => "pods' traffic to the outside",
        }
    }
}

/// Descriptors in use, by purpose.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ledger {
    total: usize,
    used: [usize; Purpose::ALL.len()],
}

impl Ledger {
    /// For a process that may open so many `files`.
    pub fn new(files: usize) -> Self {
        let reserve = (files / 4).clamp(MIN_RESERVE, MAX_RESERVE).min(files / 2);
        Self { total: files - reserve, used: Default::default() }
    }

    /// Descriptors that `purpose` may still take.
    pub fn free(&self, purpose: Purpose) -> usize {
        let share = self.total / SHARE_DIVISOR;
        let common = self.total - share * Purpose::ALL.len();
        let borrowed = |purpose: Purpose| self.used[purpose as usize].saturating_sub(share);
        let all = Purpose::ALL.into_iter();
        let mut left = common.saturating_sub(all.clone().map(borrowed).sum());
        if purpose.is_of_pods() {
            let by_pods = all.filter(|purpose| purpose.is_of_pods()).map(borrowed).sum();
            left = left.min((common / 3 * 2).saturating_sub(by_pods));
        }
        share.saturating_sub(self.used[purpose as usize]) + left
    }

    /// Descriptors that `purpose` may take while no other has any.
    pub fn most(&self, purpose: Purpose) -> usize {
        Self { total: self.total, used: Default::default() }.free(purpose)
    }

    pub fn with(mut self, purpose: Purpose, descriptors: usize) -> Self {
        self.used[purpose as usize] += descriptors;
        self
    }

    pub fn without(mut self, purpose: Purpose, descriptors: usize) -> Self {
        self.used[purpose as usize] -= descriptors;
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_any_order_each_purpose_gets_its_share_and_the_reserve_stays() {
        for (files, reserve, share) in [
            (0, 0, 0),
            (256, 128, 8),
            (1024, 384, 40),
            (8192, 2048, 384),
            (1 << 20, 16_384, 64_512),
        ] {
            for first in 0..Purpose::ALL.len() {
                let (mut ledger, mut order) = (Ledger::new(files), Purpose::ALL);
                order.rotate_left(first);
                for purpose in order {
                    let free = ledger.free(purpose);
                    assert!(free >= share, "{purpose:?} has {free} of {files}");
                    ledger = ledger.with(purpose, free);
                }
                assert_eq!(ledger.used.iter().sum::<usize>(), files - reserve);
            }
        }
    }

    #[test]
    fn traffic_of_pods_leaves_a_third_of_the_common_part() {
        let ledger = Ledger::new(1024).with(Purpose::Services, 280);
        let purposes = [Purpose::Services, Purpose::Egress, Purpose::Api];
        assert_eq!(purposes.map(|purpose| ledger.free(purpose)), [0, 40, 160]);
        assert_eq!(purposes.map(|purpose| ledger.most(purpose)), [280, 280, 400]);
    }
}
