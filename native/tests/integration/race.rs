//! A deliberate data race. `native/sanitize` checks that ThreadSanitizer finds it in spite of the
//! suppressions.

use std::thread;

struct Shared(*mut u64);

// SAFETY: not sound. Two threads write without a lock, which the checker has to find.
unsafe impl Sync for Shared {}

fn write(shared: &Shared) {
    for n in 0..1000 {
        // SAFETY: the pointer is that of a box that outlives the threads; that they race is the purpose.
        unsafe { shared.0.write_volatile(n) };
        thread::yield_now();
    }
}

#[test]
#[ignore = "it races on purpose"]
fn a_deliberate_race() {
    let shared = Shared(Box::leak(Box::new(0)));
    thread::scope(|scope| {
        scope.spawn(|| write(&shared));
        scope.spawn(|| write(&shared));
    });
}
