//! The bound on what the policies of one namespace become on a node, in one direction.
//!
//! A rule of a policy needs a rule in the kernel for each pair of its peers and ports, and each of those has its own
//! sets of addresses. Rules only allow, so one that is left out opens nothing.

/// In addresses.
const MAX_COST: usize = 1_000_000;
/// The cost of a rule in the kernel beside its addresses. So there are fewer than 10,000.
pub const RULE_COST: usize = 100;

/// Bound on the work for rules that are left out after all, beside [`MAX_COST`].
const MAX_REFUNDS: usize = 3 * MAX_COST;

pub struct Budget {
    left: usize,
    refundable: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { left: MAX_COST, refundable: MAX_REFUNDS }
    }
}

impl Budget {
    /// Makes a rule that pays in steps. If it is left out, later ones get what it has paid, up to [`MAX_REFUNDS`].
    pub fn attempt<T>(&mut self, make: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let before = self.left;
        let made = make(self);
        if made.is_none() {
            let refund = (before - self.left).min(self.refundable);
            (self.left, self.refundable) = (self.left + refund, self.refundable - refund);
        }
        made
    }

    /// Pays for `rules` with this cost each. `None` if that is too much, and then nothing is paid.
    pub fn spend(&mut self, rules: usize, each: usize) -> Option<()> {
        self.left = self.left.checked_sub(rules.checked_mul(each)?)?;
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_work_for_rules_that_are_left_out_is_bounded() {
        let (mut budget, mut begun) = (Budget::default(), 0);
        for _ in 0..100 {
            budget.attempt(|budget| {
                budget.spend(1, MAX_COST)?;
                begun += 1;
                budget.spend(1, 1)
            });
        }
        assert_eq!(begun, 4);
    }
}
