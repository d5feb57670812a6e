//! Replaces `platform/poller.rs`, and checks that a `Signal` with sockets loses neither a raise nor an event.

use crate::queue::{Signal, Sockets};
use crate::sync::Ordering::Relaxed;
use crate::sync::{AtomicBool, Condvar, Mutex};
use crate::tests::model;
use loom::thread;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

/// Watches one socket. Like epoll, it reports input once, and not at all if another thread has read it first.
#[derive(Default)]
pub struct Poller {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    has_input: bool,
    has_event: bool,
    is_interrupted: bool,
}

impl Poller {
    /// The peer writes to the socket.
    pub fn send(&self) {
        let mut state = self.state.lock();
        (state.has_input, state.has_event) = (true, true);
        self.changed.notify_one();
    }

    /// Returns whether the socket had input.
    pub fn read(&self) -> bool {
        let mut state = self.state.lock();
        state.has_event = false;
        take(&mut state.has_input)
    }
}

impl Sockets for Poller {
    fn wait(&self, timeout: Duration) -> bool {
        let mut state = self.state.lock();
        while !take(&mut state.is_interrupted) && !state.has_event {
            self.changed.wait_for(&mut state, timeout);
        }
        take(&mut state.has_event)
    }

    fn interrupt(&self) {
        self.state.lock().is_interrupted = true;
        self.changed.notify_one();
    }
}

/// A thread with a poller sleeps until it has seen some work, while the worker replaces or removes that poller.
fn raise_during_change(has_new_sockets: bool) {
    let (signal, has_work) = (Arc::<Signal>::default(), Arc::new(AtomicBool::new(false)));
    signal.set_sockets(Some(Arc::<Poller>::default()));
    signal.wait(Duration::ZERO);
    let (for_worker, for_caller) = (signal.clone(), (signal.clone(), has_work.clone()));
    let worker = thread::spawn(move || {
        for_worker.set_sockets(has_new_sockets.then(|| Arc::<Poller>::default() as _));
    });
    let caller = thread::spawn(move || {
        let (signal, has_work) = for_caller;
        has_work.store(true, Relaxed);
        signal.raise();
    });
    while !has_work.load(Relaxed) {
        assert!(!signal.wait(Duration::MAX), "an interrupt counts as an event");
    }
    for thread in [worker, caller] {
        thread.join().expect("no panic");
    }
}

#[test]
fn a_raise_is_not_lost_while_the_sockets_change() {
    model(3, || raise_during_change(false));
    model(3, || raise_during_change(true));
}

#[test]
fn an_event_of_new_sockets_is_not_lost_behind_a_raise() {
    model(3, || {
        let (signal, poller) = (Arc::<Signal>::default(), Arc::<Poller>::default());
        let (for_worker, for_peer) = ((signal.clone(), poller.clone()), poller);
        let worker = thread::spawn(move || {
            let (signal, poller) = for_worker;
            signal.set_sockets(Some(poller));
        });
        let for_caller = signal.clone();
        let peer = thread::spawn(move || {
            for_peer.send();
            for_caller.raise();
        });
        while !signal.wait(Duration::MAX) {}
        for thread in [worker, peer] {
            thread.join().expect("no panic");
        }
    });
}
