//! The protocols between threads in `native/src`, checked in all interleavings that the memory model allows.

#[cfg(test)]
mod commit_page;
#[cfg(test)]
mod disk_thread;
#[cfg(test)]
mod keyspace;
#[cfg(test)]
mod lending;
#[cfg(test)]
mod poller;
#[cfg(test)]
mod sync;

#[cfg(test)]
#[path = "../../src/keyspace/blocking/ready_queue.rs"]
mod ready_queue;

#[cfg(test)]
#[path = "../../src/queue.rs"]
mod queue;

#[cfg(test)]
#[path = "../../src/log/log_queue.rs"]
mod log_queue;

#[cfg(test)]
#[path = "../../src/log/loan.rs"]
mod loan;

#[cfg(test)]
#[path = "../../src/keyspace/dirty_keys.rs"]
mod dirty_keys;

#[cfg(test)]
#[path = "../../src/keyspace/commit_page/page.rs"]
mod page;

// The two files above import these from their parent module.
#[cfg(test)]
use {
    dirty_keys::DirtyKeys,
    keyspace::{Keyspace, WallOffset},
};

#[cfg(test)]
mod tests {
    use super::ready_queue::ReadyQueue;
    use loom::sync::{Arc, Condvar, Mutex};
    use loom::thread;

    /// A wake-up that is remembered, like a byte in a socket. Several count as one.
    struct Wakeup(Mutex<bool>, Condvar);

    impl Wakeup {
        fn notify(&self) {
            *self.0.lock().expect("no panic") = true;
            self.1.notify_one();
        }

        fn wait(&self) {
            let mut woken = self.0.lock().expect("no panic");
            while !*woken {
                woken = self.1.wait(woken).expect("no panic");
            }
            *woken = false;
        }
    }

    /// Several threads add an item each, and one takes them. If it is not woken for an item, it waits
    /// forever, which loom reports.
    fn take_all_items(adders: u64) {
        let shared = Arc::new((ReadyQueue::new(), Wakeup(Mutex::new(false), Condvar::new())));
        let adders: Vec<_> = (0..adders)
            .map(|item| {
                let shared = shared.clone();
                thread::spawn(move || {
                    let (queue, wakeup) = &*shared;
                    if queue.add(item, 0) {
                        wakeup.notify();
                    }
                })
            })
            .collect();
        let (queue, wakeup) = &*shared;
        let mut taken = Vec::new();
        while taken.len() < adders.len() {
            wakeup.wait();
            taken.extend(queue.take());
        }
        taken.sort_unstable();
        assert!(taken.into_iter().eq(0..adders.len() as u64));
        adders
            .into_iter()
            .for_each(|adder| adder.join().expect("no panic"));
        assert_eq!(queue.oldest(), None);
    }

    /// Runs all interleavings with at most `preemptions` preemptions. More of them take minutes and find
    /// nothing else.
    pub(crate) fn model(preemptions: usize, run: impl Fn() + Send + Sync + 'static) {
        let mut builder = loom::model::Builder::new();
        builder.preemption_bound = Some(preemptions);
        builder.check(run);
    }

    #[test]
    fn no_item_of_two_threads_is_lost() {
        model(3, || take_all_items(2));
    }

    #[test]
    fn no_item_of_three_threads_is_lost() {
        model(2, || take_all_items(3));
    }
}
