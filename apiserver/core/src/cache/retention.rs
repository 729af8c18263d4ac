//! Bounds of the rings of all resources together: by the bytes of their share, and by age.
//!
//! The largest ring gives way first, so a busy resource does not take the changes of a quiet one.

use std::time::Duration;

use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

use super::Caches;
use super::allowance::Allowance;

/// A change stays between once and twice this long. Upstream's watch cache keeps it as long, at least.
const FRESH: Duration = Duration::from_secs(75);

/// Changes of a resource that do not age out, as upstream. The store's history may not have them.
const KEPT_CHANGES: usize = 100;

/// Drops changes if the rings are near their limit. The rest of it is for the events that watchers have
/// yet to encode.
pub(super) fn make_room(caches: &Caches, changes: &Allowance) {
    let step = changes.limit / 16;
    if changes.used() <= 14 * step {
        return;
    }
    // One more step, so that the search for the largest ring is rare.
    let is_short = || changes.used() > 13 * step;
    while is_short() {
        let weighed = caches.values().map(|cache| (cache.ring_weight(), cache));
        let Some((weight @ 1.., largest)) = weighed.max_by_key(|(weight, _)| *weight) else {
            return;
        };
        largest.shorten_ring(|ring| ring.drop_while(|it| is_short() && it.weight() > weight / 2));
    }
}

/// The timer by which changes age out, so that their memory returns.
pub(super) struct Aging {
    ticks: Interval,
    /// The newest revision at the last tick.
    revision: i64,
}

impl Aging {
    pub fn new() -> Self {
        let mut ticks = interval_at(Instant::now() + FRESH, FRESH);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { ticks, revision: 0 }
    }

    pub async fn due(&mut self) {
        self.ticks.tick().await;
    }

    /// Drops what was there at the last call.
    pub fn age(&mut self, caches: &Caches, newest: i64, changes: &Allowance) {
        let aged = std::mem::replace(&mut self.revision, newest);
        for cache in caches.values() {
            cache.shorten_ring(|ring| ring.age(aged, KEPT_CHANGES));
        }
        make_room(caches, changes);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use base::memory::Budget;
    use bytes::Bytes;
    use serde_json::json;
    use store_contract::KeyValue;

    use super::super::allowance::Shares;
    use super::super::forms::VersionId;
    use super::super::{ChangeType, FrameKind, Interest, ResourceCache};
    use super::*;
    use crate::negotiation::{Form, MediaType};

    const FRAME: FrameKind = FrameKind {
        version: VersionId::CACHED,
        form: Form::Objects,
        media_type: MediaType::Json,
        seen_as: ChangeType::Added,
        is_projected: false,
    };

    struct World {
        caches: Caches,
        shares: Shares,
        revision: i64,
    }

    impl World {
        fn new() -> Self {
            let rows = resources::resource::builtin().into_iter();
            let caches = rows.filter(|row| ["configmaps", "secrets"].contains(&&*row.plural));
            let caches = caches.map(|row| {
                (Bytes::from(row.plural.to_string()), Arc::new(ResourceCache::new(row)))
            });
            let shares = Shares::of(Budget::from_bytes(4 << 20));
            Self { caches: caches.collect(), shares, revision: 0 }
        }

        /// Updates an object as the reflector does, and encodes the event as a watcher does.
        fn write(&mut self, plural: &str, bytes: usize) {
            let cache = &self.caches[plural.as_bytes()];
            let object = json!({"apiVersion": "v1", "kind": cache.row.kind,
                "metadata": {"namespace": "x", "name": "a"}, "data": {"k": "x".repeat(bytes)}});
            let value = Bytes::from(objects::object::encode(&object));
            let key = Bytes::from(format!("/registry/{plural}/x/a"));
            let kv =
                KeyValue { key: key.clone(), value: value.clone().into(), ..KeyValue::default() };
            let (_, cursor) = cache.snapshot_and_cursor(0, &Interest::Everything);
            self.revision += 1;
            make_room(&self.caches, &self.shares.changes);
            cache.apply(self.revision, &[(key, Some(kv.into()))], &self.shares);
            let change = cache.changes(cursor).unwrap().0.remove(0);
            change.frame(FRAME, || Ok(value)).unwrap();
            change.frame(FRAME, || panic!("the event is encoded twice")).unwrap();
        }

        /// The revision after which the ring has all changes.
        fn oldest(&self, plural: &str) -> i64 {
            self.caches[plural.as_bytes()].revision_before(usize::MAX)
        }
    }

    #[test]
    fn a_busy_resource_stays_within_the_share_and_leaves_a_quiet_one_its_changes() {
        let mut world = World::new();
        (0..5).for_each(|_| world.write("secrets", 100));
        for _ in 0..50 {
            world.write("configmaps", 50 << 10);
            assert!(world.shares.changes.used() <= world.shares.changes.limit);
        }
        assert_eq!(world.oldest("secrets"), 0);
        assert!((20..50).contains(&world.oldest("configmaps")), "{}", world.oldest("configmaps"));
    }

    #[test]
    fn only_the_newest_changes_keep_their_events() {
        let mut world = World::new();
        (0..300).for_each(|_| world.write("configmaps", 0));
        let cache = &world.caches["configmaps".as_bytes()];
        let is_kept = |revision: i64| {
            let (cursor, _) = cache.cursor_after(revision - 1).unwrap();
            !cache.changes(cursor).unwrap().0[0]
                .frame(FRAME, || Ok(Bytes::new()))
                .unwrap()
                .is_empty()
        };
        assert_eq!([1, 44, 45, 300].map(is_kept), [false, false, true, true]);
    }

    #[tokio::test]
    async fn old_changes_go_but_for_the_newest_and_those_lose_their_events() {
        let (mut world, mut aging) = (World::new(), Aging::new());
        (0..150).for_each(|_| world.write("configmaps", 1000));
        let before = world.shares.changes.used();
        aging.age(&world.caches, world.revision, &world.shares.changes);
        assert_eq!((world.oldest("configmaps"), world.shares.changes.used()), (0, before));
        aging.age(&world.caches, world.revision, &world.shares.changes);
        assert_eq!(world.oldest("configmaps"), 50);
        assert!(world.shares.changes.used() < before / 2);
    }
}
