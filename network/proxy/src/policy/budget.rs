//! The bound on what the policies of one namespace become on a node, in one direction.
//!
//! A rule of a policy needs a rule in the kernel for each pair of its peers and ports, and each of those has its own
//! sets of addresses. Rules only allow, so one that is left out opens nothing.

/// In addresses.
const MAX_COST: usize = 1_000_000;
/// The cost of a rule in the kernel beside its addresses. So there are fewer than 10,000.
pub const RULE_COST: usize = 100;

#[derive(Clone, Copy)]
pub struct Budget(usize);

impl Default for Budget {
    fn default() -> Self {
        Self(MAX_COST)
    }
}

impl Budget {
    /// Pays for `rules` with this cost each. `None` if that is too much, and then nothing is paid.
    pub fn spend(&mut self, rules: usize, each: usize) -> Option<()> {
        self.0 = self.0.checked_sub(rules.checked_mul(each)?)?;
        Some(())
    }
}
