//! The global allocator. Keys and values have a heap of their own, separate from the heap of the host
//! process.
//!
//! This module uses internal symbols of mimalloc. Microsoft's compiler builds mimalloc as C++, which adds their types
//! to their names, so each of them has a `link_name` for that compiler.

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
    // SAFETY: any thread may call these functions. Without the first call, the second one does nothing on
    // threads that have not allocated memory.
    unsafe {
        libmimalloc_sys::mi_thread_init();
        libmimalloc_sys::mi_collect(true);
    }
}

/// Excludes the memory of the heap from `fork`. Otherwise the system copies the page tables of all data, and
/// `child_process.spawn` blocks the event loop meanwhile. The new process only calls `exec`, which needs none
/// of the data.
pub fn exclude_from_fork() {
    #[cfg(not(any(fuzzing, holdfast_system_heap)))]
    if crate::platform::FORK_COPIES_PAGE_TABLES {
        use std::ffi::c_void;
        use std::sync::atomic::{AtomicPtr, AtomicUsize, Ordering};

        /// The first fields of `mi_subproc_t`. Arenas are memory areas that the heap has reserved. They are
        /// never released.
        #[repr(C)]
        struct Subprocess {
            private: [usize; 3],
            arena_count: AtomicUsize,
            arenas: [AtomicPtr<c_void>; 160],
        }
        unsafe extern "C" {
            #[cfg_attr(target_env = "msvc", link_name = "?_mi_subproc_main@@YAPEAUmi_subproc_s@@XZ")]
            fn _mi_subproc_main() -> *const Subprocess;
            fn mi_arena_area(arena: *mut c_void, size: *mut usize) -> *mut c_void;
        }
        static EXCLUDED: AtomicUsize = AtomicUsize::new(0);
        // SAFETY: this static exists in the exact version of mimalloc that `Cargo.toml` selects.
        let process = unsafe { &*_mi_subproc_main() };
        let count = process.arena_count.load(Ordering::Acquire);
        for arena in process
            .arenas
            .iter()
            .take(count)
            .skip(EXCLUDED.load(Ordering::Relaxed))
        {
            let mut size = 0;
            // SAFETY: an arena, or null if it is being added.
            let start = unsafe { mi_arena_area(arena.load(Ordering::Acquire), &mut size) };
            if start.is_null() {
                return;
            }
            // SAFETY: a process that Node.js starts runs no code of the addon.
            unsafe { crate::platform::exclude_from_fork(start, size) };
            EXCLUDED.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Allows the thread that loaded the addon to end like any other thread. mimalloc regards it as the main
/// thread of the process. If a later thread has the same id, mimalloc would reuse the destroyed heap. So this
/// function creates a new heap for the thread.
#[cfg(all(feature = "node", not(test)))]
pub fn leave_main_heap() {
    #[cfg(not(any(fuzzing, holdfast_system_heap)))]
    {
        /// The first field of `mi_tld_t`.
        #[repr(C)]
        struct ThreadData {
            thread_id: usize,
        }
        /// The first field of `mi_theap_t`.
        #[repr(C)]
        struct ThreadHeap {
            thread: *mut ThreadData,
        }
        /// An address that belongs to no thread.
        const NO_THREAD: usize = 4;
        unsafe extern "C" {
            #[cfg_attr(target_env = "msvc", link_name = "?theap_main@@3Umi_theap_s@@A")]
            static theap_main: ThreadHeap;
            #[cfg_attr(target_env = "msvc", link_name = "?_mi_thread_id@@YA_KXZ")]
            fn _mi_thread_id() -> usize;
        }
        // SAFETY: these symbols exist in the exact version of mimalloc that `Cargo.toml` selects. The data of
        // the main thread are static, and only this thread changes them. After `mi_thread_done`, the next
        // allocation creates a heap.
        unsafe {
            let main = (&raw const theap_main.thread).read();
            if !main.is_null() && (*main).thread_id == _mi_thread_id() {
                libmimalloc_sys::mi_thread_done();
                (*main).thread_id = NO_THREAD;
            }
        }
    }
}
