//! Passes work from one thread to another. `native/loom` checks that no item and no wake-up is lost.

use crate::sync::{Condvar, Mutex};
use std::collections::VecDeque;
use std::time::Duration;

/// Wakes the receiver of a [`Queue`].
pub type Wake = Box<dyn Fn() + Send>;

/// A queue with one receiving thread. Adding and waking are separate, so that a sender can gather a batch. The receiver
/// may take the items before it is woken, so they do not depend on the sender's event loop.
pub struct Queue<T> {
    state: Mutex<State<T>>,
    /// Has its own lock, because the woken thread may run immediately, and then needs `state`.
    wake: Mutex<Option<Wake>>,
}

struct State<T> {
    items: VecDeque<T>,
    /// Whether a wake-up is in flight, after which the receiver will take all items.
    is_woken: bool,
}

impl<T> Default for Queue<T> {
    fn default() -> Queue<T> {
        let (items, is_woken) = (VecDeque::new(), false);
        Queue {
            state: Mutex::new(State { items, is_woken }),
            wake: Mutex::new(None),
        }
    }
}

impl<T> Queue<T> {
    /// Sets the function that wakes the receiver, or removes it.
    pub fn set_wake(&self, wake: Option<Wake>) {
        *self.wake.lock() = wake;
    }

    /// Adds items without those of another thread between them.
    pub fn add(&self, items: impl IntoIterator<Item = T>) {
        self.state.lock().items.extend(items);
    }

    /// Wakes the receiver if items wait and no wake-up is in flight.
    pub fn wake(&self) {
        let mut state = self.state.lock();
        if state.items.is_empty() || std::mem::replace(&mut state.is_woken, true) {
            return;
        }
        drop(state);
        if let Some(wake) = &*self.wake.lock() {
            wake();
        }
    }

    /// Moves all items to the end of `taken`.
    pub fn take(&self, taken: &mut VecDeque<T>) {
        let mut state = self.state.lock();
        state.is_woken = false;
        taken.append(&mut state.items);
    }
}

/// Lets a thread without an event loop sleep until it has work. A signal that is raised before the wait is not lost.
#[derive(Default)]
pub struct Signal {
    is_raised: Mutex<bool>,
    raised: Condvar,
}

impl Signal {
    /// Ends the current or the next [`Signal::wait`].
    pub fn raise(&self) {
        *self.is_raised.lock() = true;
        self.raised.notify_one();
    }

    /// Blocks until the signal is raised or `timeout` has passed, and clears the signal.
    pub fn wait(&self, timeout: Duration) {
        let mut is_raised = self.is_raised.lock();
        if !*is_raised {
            self.raised.wait_for(&mut is_raised, timeout);
        }
        *is_raised = false;
    }
}
