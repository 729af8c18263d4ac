//! The values that quotas will have if this server's charges in flight succeed.
//!
//! A charge that builds on a forecast compares the quota's whole value, so a wrong forecast only costs an attempt.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use base::spare::Spare;
use bytes::Bytes;

use super::storage::Companion;

/// Values of quotas by their keys.
pub(super) type Forecast = HashMap<Bytes, Bytes>;

/// Bounded by the writes in flight.
#[derive(Default)]
pub(super) struct Forecasts(Mutex<Forecast>);

impl Forecasts {
    /// The forecast for those of `quotas` that have a charge in flight.
    pub fn get(&self, quotas: &[Companion]) -> Forecast {
        let all = self.lock();
        let known = quotas.iter().filter_map(|quota| all.get_key_value(&quota.key));
        known.map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    pub fn publish(&self, quotas: &[Companion]) -> InFlight<'_> {
        self.lock().extend(quotas.iter().map(|quota| (quota.key.clone(), quota.value.clone())));
        InFlight { forecasts: self, quotas: quotas.to_vec() }
    }

    fn lock(&self) -> MutexGuard<'_, Forecast> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Withdraws the values of a write that has ended, unless a later write has replaced them.
pub(super) struct InFlight<'a> {
    forecasts: &'a Forecasts,
    quotas: Vec<Companion>,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        let mut all = self.forecasts.lock();
        for quota in &self.quotas {
            if all.get(&quota.key) == Some(&quota.value) {
                all.remove(&quota.key);
            }
        }
        all.release_spare();
    }
}

#[cfg(test)]
mod tests {
    use store_contract::CompareTarget;

    use super::*;

    #[test]
    fn the_last_charge_in_flight_is_the_forecast() {
        let charge = |value: &'static str| {
            let expected = CompareTarget::ModRevision(1);
            [Companion { key: "q".into(), expected, value: value.into() }]
        };
        let forecasts = Forecasts::default();
        let first = forecasts.publish(&charge("1"));
        let second = forecasts.publish(&charge("2"));
        drop(first);
        assert_eq!(forecasts.get(&charge("")), Forecast::from([("q".into(), "2".into())]));
        drop(second);
        assert!(forecasts.get(&charge("")).is_empty());
    }
}
