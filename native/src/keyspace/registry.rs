//! The process-wide registry of keyspaces by id. All threads share it.

use super::{Keyspace, MachineState, cron};
use crate::activity::Activity;
use crate::heap;
use crate::sync::RwLock;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock, Weak};

/// A keyspace, and the state of its state machine if it belongs to a cluster.
#[derive(Debug, Default)]
pub struct Registered {
    /// The keyspace.
    pub keyspace: Keyspace,
    /// Decides whether the handles of a state machine may read.
    pub machine: MachineState,
    /// The statistics of Redis clients. All shards of a store have the same ones.
    pub activity: Arc<Activity>,
}

/// The state of an id.
#[derive(Debug)]
enum State {
    /// New handles can attach to the keyspace.
    Open(Arc<Registered>),
    /// No new handles can attach. The keyspace exists until the last one is dropped.
    Closed(Weak<Registered>),
}

/// The first id is random. A process can load two copies of the addon, each with a registry of its own. If both
/// counted from 1, an id that is passed to the wrong copy would name another keyspace there, instead of none.
static NEXT_ID: LazyLock<AtomicU32> = LazyLock::new(|| {
    let random = RandomState::new().hash_one(()) as u32;
    // Half of the numbers remain for counting.
    AtomicU32::new(1 + random / 2)
});
static REGISTRY: LazyLock<RwLock<HashMap<u32, State>>> = LazyLock::new(Default::default);

/// Registers a keyspace under a new id. Ids are never reused.
pub fn register(keyspace: Keyspace) -> (u32, Arc<Registered>) {
    heap::restore_reserve();
    let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
    let registered = Arc::new(Registered {
        activity: keyspace.listeners().activity.clone(),
        keyspace,
        machine: MachineState::default(),
    });
    REGISTRY.write().insert(id, State::Open(registered.clone()));
    registered.join_siblings();
    cron::watch(&registered);
    (id, registered)
}

/// Returns the keyspace with this id, unless it was closed.
pub fn get(id: u32) -> Option<Arc<Registered>> {
    match REGISTRY.read().get(&id)? {
        State::Open(registered) => Some(registered.clone()),
        State::Closed(_) => None,
    }
}

/// Returns the keyspace with this id if any handle still uses it, even if it was closed.
pub fn in_use(id: u32) -> Option<Arc<Registered>> {
    match REGISTRY.read().get(&id)? {
        State::Open(registered) => Some(registered.clone()),
        State::Closed(registered) => registered.upgrade(),
    }
}

/// Closes a keyspace: no new handles can attach. Its memory is freed with the last reference.
pub fn close(id: u32) -> Option<Arc<Registered>> {
    let closed = close_named(&mut REGISTRY.write(), id);
    cron::note_activity();
    closed
}

fn close_named(names: &mut HashMap<u32, State>, id: u32) -> Option<Arc<Registered>> {
    names.retain(|_, state| !matches!(state, State::Closed(registered) if registered.strong_count() == 0));
    let state = names.get_mut(&id)?;
    let State::Open(registered) = state else {
        return None;
    };
    let registered = registered.clone();
    *state = State::Closed(Arc::downgrade(&registered));
    Some(registered)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::execute_now;
    use crate::random::Rng;
    use crate::sync::Mutex;

    #[test]
    fn closed_ids_are_not_reused() {
        let (id, locked) = register(Keyspace::default());
        assert!(Arc::ptr_eq(&locked, &get(id).unwrap()));
        assert!(close(id).is_some());
        assert!(get(id).is_none() && close(id).is_none());
        assert_ne!(register(Keyspace::default()).0, id);
    }

    #[test]
    fn a_closed_id_is_known_as_long_as_the_keyspace_is_in_use() {
        let (id, locked) = register(Keyspace::default());
        drop(close(id));
        assert!(Arc::ptr_eq(&locked, &in_use(id).unwrap()));
        drop(locked);
        assert!(in_use(id).is_none());
    }

    /// Uses a keyspace that another thread may close at any time. Some keys expire at once, and some are
    /// freed in the background.
    fn work_on(registered: &Registered, rng: &mut Rng) {
        let large = vec![b'x'; 200_000];
        for _ in 0..20 {
            let key = [b'a' + rng.below(8) as u8];
            let request: &[&[u8]] = match rng.below(6) {
                0 => &[b"SET", &key, &large],
                1 => &[b"SET", &key, b"v", b"PX", b"1"],
                2 => &[b"DEL", &key],
                3 => &[b"FLUSHALL"],
                _ => &[b"GET", &key],
            };
            execute_now(&registered.keyspace, request).expect("nothing is refused");
            let now_ns = rng.next_u64();
            registered.machine.set_ready(now_ns.is_multiple_of(2));
            registered.machine.set_lease_until(now_ns);
            let _ = (
                registered.machine.is_ready(),
                registered.machine.lease_valid(now_ns / 2),
            );
        }
    }

    #[test]
    fn threads_may_open_share_and_close_keyspaces_at_once() {
        const THREADS: u64 = 4;
        const ROUNDS: usize = 60;
        let ids = Mutex::new(Vec::new());
        std::thread::scope(|scope| {
            for seed in 0..THREADS {
                let ids = &ids;
                scope.spawn(move || {
                    let mut rng = Rng::new(seed);
                    for _ in 0..ROUNDS {
                        let (id, own) = register(Keyspace::new());
                        ids.lock().push(id);
                        work_on(&own, &mut rng);
                        let (shared, doomed) = {
                            let ids = ids.lock();
                            (ids[rng.below(ids.len())], ids[rng.below(ids.len())])
                        };
                        if let Some(registered) = get(shared) {
                            work_on(&registered, &mut rng);
                        }
                        close(doomed);
                    }
                });
            }
        });
        let ids = std::mem::take(&mut *ids.lock());
        assert_eq!(ids.len() as u64, THREADS * ROUNDS as u64);
        ids.iter().for_each(|&id| drop(close(id)));
        assert!(ids.iter().all(|&id| get(id).is_none()));
    }
}
