//! The global allocator. Keys and values have a heap of their own, separate from the heap of the host
//! process.
//!
//! `.cargo/config.toml` has the build options of mimalloc.

#[cfg(not(any(fuzzing, holdfast_system_heap)))]
mod arenas;
mod block;
#[cfg(test)]
pub mod counting;
mod reserve;

pub use reserve::{OUT_OF_MEMORY, check, check_growth, copy, reserve, restore_reserve, unwind_out_of_memory};
#[cfg(all(feature = "node", not(test)))]
pub use reserve::{has_system, is_out_of_memory};

#[cfg(test)]
use counting::Counting;
use reserve::Reserved;

/// Fuzzers and sanitizers need the allocator of the system.
#[cfg(any(fuzzing, holdfast_system_heap))]
use std::alloc::System as Heap;

#[cfg(not(any(fuzzing, holdfast_system_heap)))]
use mimalloc::MiMalloc as Heap;

#[cfg(not(any(test, fuzzing)))]
#[global_allocator]
static ALLOCATOR: Reserved<Heap> = Reserved(Heap);

#[cfg(test)]
#[global_allocator]
static ALLOCATOR: Counting<Reserved<Heap>> = Counting(Reserved(Heap));

/// Returns free memory to the system. This takes milliseconds for each gigabyte, so only background threads
/// call it.
pub fn return_free_memory() {
    #[cfg(not(any(fuzzing, holdfast_system_heap)))]
    mimalloc::collect(true);
}

/// Excludes the memory of the heap from `fork`. Otherwise the system copies the page tables of all data, and
/// `child_process.spawn` blocks the event loop meanwhile. The new process only calls `exec`, which needs none
/// of the data. Values above 224 MiB are outside the arenas, and so are not excluded.
pub fn exclude_from_fork() {
    #[cfg(not(any(fuzzing, holdfast_system_heap)))]
    if crate::platform::FORK_COPIES_PAGE_TABLES {
        use std::sync::atomic::{AtomicUsize, Ordering};

        static EXCLUDED: AtomicUsize = AtomicUsize::new(0);
        for (start, bytes) in arenas::all().skip(EXCLUDED.load(Ordering::Relaxed)) {
            // SAFETY: a process that Node.js starts runs no code of the addon. `build.rs` ensures that
            // mimalloc has no fork handler, which would.
            unsafe { crate::platform::exclude_from_fork(start, bytes) };
            EXCLUDED.fetch_add(1, Ordering::Relaxed);
        }
    }
}
