//! Reserved memory, so that a failed allocation does not abort the process.
//!
//! The standard library aborts when an allocation fails, and an allocator must not unwind. So the allocator
//! releases a part of the reserve ([`BLOCKS`]) and tries again. Commands check the reserve at points where
//! they can stop:
//!
//! - If a block is in use, commands that may need memory are refused ([`check_growth`]).
//! - If all blocks are in use, running commands unwind at their next string or element ([`check`]).
//!
//! Commands continue when the size of a block has been freed. The blocks themselves may stay in use, because
//! the freed memory can be in other parts of the heap.
//!
//! Allocations of the standard library above [`BLOCK_BYTES`] still abort. Vectors that can become that long
//! use [`reserve`].

use super::block::{self, BLOCK_BYTES};
use crate::platform::{map, unmap};
use std::alloc::{GlobalAlloc, Layout};
use std::panic::resume_unwind;
use std::ptr;
use std::sync::atomic::{AtomicBool, AtomicIsize, AtomicPtr, Ordering};
use std::thread;
use std::time::Duration;

/// The error message, which begins with its code.
pub const OUT_OF_MEMORY: &str = "OOM the system has no memory for this command";

/// Memory for the host process, because its JavaScript engine aborts without memory. Released at the first
/// failure.
const HOST_BYTES: usize = 32 << 20;

/// Number of attempts for a failed allocation. While another thread returns free memory to the system, this
/// thread cannot use it.
const ATTEMPTS: usize = 200;
const PAUSE: Duration = Duration::from_millis(1);

/// By how much the used memory has to change before a command repeats a refill that has failed.
const REFILL_STEP_BYTES: usize = 4 << 20;

/// A part of the reserve.
struct Block {
    /// Null while the memory is in use.
    pointer: AtomicPtr<u8>,
    allocate: fn() -> *mut u8,
    free: unsafe fn(*mut u8),
}

static HOST: Block = Block::new(map_for_host, unmap_for_host);
/// Released from first to last. Large and small allocations need different blocks, so a command may need two
/// at once.
static BLOCKS: [Block; 3] = [const { Block::new(block::allocate, block::free) }; 3];
/// Whether no block is in use.
static IS_COMPLETE: AtomicBool = AtomicBool::new(false);
/// Bytes freed since the last failure, minus bytes allocated. Only counted while a block is in use.
static FREED: AtomicIsize = AtomicIsize::new(0);
/// The value of [`FREED`] when a refill last failed.
static FREED_AT_REFILL: AtomicIsize = AtomicIsize::new(0);

impl Block {
    const fn new(allocate: fn() -> *mut u8, free: unsafe fn(*mut u8)) -> Block {
        Block {
            pointer: AtomicPtr::new(ptr::null_mut()),
            allocate,
            free,
        }
    }

    #[inline]
    fn is_kept(&self) -> bool {
        !self.pointer.load(Ordering::Relaxed).is_null()
    }

    /// Allocates the memory again if it was released. Returns false if this fails.
    #[cold]
    fn refill(&self) -> bool {
        if self.is_kept() {
            return true;
        }
        let (empty, new) = (ptr::null_mut(), (self.allocate)());
        if new.is_null() {
            FREED_AT_REFILL.store(FREED.load(Ordering::Relaxed), Ordering::Relaxed);
            return false;
        }
        let kept = self
            .pointer
            .compare_exchange(empty, new, Ordering::AcqRel, Ordering::Relaxed);
        if kept.is_err() {
            // SAFETY: the memory was just allocated, and is unused.
            unsafe { (self.free)(new) };
        }
        true
    }

    /// Frees the memory for others. Returns false if it was released before.
    fn release(&self) -> bool {
        let pointer = self.pointer.swap(ptr::null_mut(), Ordering::AcqRel);
        if pointer.is_null() {
            return false;
        }
        // SAFETY: `swap` has removed the only pointer to the memory.
        unsafe { (self.free)(pointer) };
        true
    }
}

fn map_for_host() -> *mut u8 {
    map(HOST_BYTES)
}

/// # Safety
/// `pointer` was returned by [`map_for_host`] and is unused.
unsafe fn unmap_for_host(pointer: *mut u8) {
    // SAFETY: this is the whole mapping, and it is unused.
    unsafe { unmap(pointer, HOST_BYTES) };
}

/// Whether the system has `bytes` of memory for the JavaScript engine. `bytes` must not be 0.
#[cfg(all(feature = "node", not(test)))]
pub fn has_system(bytes: usize) -> bool {
    let pointer = map(bytes);
    if pointer.is_null() {
        return false;
    }
    // SAFETY: this is the whole mapping, and it is unused.
    unsafe { unmap(pointer, bytes) };
    true
}

/// Whether a command that may need memory can begin. Without the last block, a failed allocation would abort the process,
/// so then each command tries to refill it.
#[inline]
pub fn check_growth() -> bool {
    let [.., last] = &BLOCKS;
    IS_COMPLETE.load(Ordering::Relaxed) || (last.is_kept() && can_skip_refill()) || recover()
}

/// Fills the reserve again if possible. Must be called regularly, because keyspaces that follow a log never
/// call [`check_growth`].
pub fn restore_reserve() {
    if !IS_COMPLETE.load(Ordering::Relaxed) {
        recover();
    }
}

#[cold]
fn recover() -> bool {
    // Done even if memory was freed, because addresses that the heap has reserved stay reserved.
    block::allow_system(HOST.refill());
    // In reverse order, because running commands need the last block most.
    let is_complete = BLOCKS.iter().rev().all(Block::refill);
    if is_complete {
        IS_COMPLETE.store(true, Ordering::Relaxed);
    } else {
        release_to_host();
    }
    is_complete || is_relieved()
}

fn is_relieved() -> bool {
    FREED.load(Ordering::Relaxed) >= BLOCK_BYTES as isize
}

/// Whether a command can continue without trying to refill the reserve. After scattered keys were deleted, commands have
/// memory, but no whole block may be free for a long time. mimalloc collects the thread's heap before it fails, so an
/// attempt for each command or element would slow all of them down.
#[cold]
fn can_skip_refill() -> bool {
    let freed = FREED.load(Ordering::Relaxed);
    let change = freed.abs_diff(FREED_AT_REFILL.load(Ordering::Relaxed));
    is_relieved() && change < REFILL_STEP_BYTES
}

#[inline]
fn count_freed(bytes: isize) {
    if !IS_COMPLETE.load(Ordering::Relaxed) {
        FREED.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Leaves the remaining memory of the system to the host process.
fn release_to_host() {
    block::allow_system(false);
    HOST.release();
}

/// Unwinds with [`OUT_OF_MEMORY`] if all blocks are in use, unless enough memory was freed since. Unlike [`check_growth`], this
/// runs for each element, so it skips refills even without the last block.
#[inline]
pub fn check() {
    let [.., last] = &BLOCKS;
    if !last.is_kept() && !can_skip_refill() && !last.refill() && !is_relieved() {
        unwind_out_of_memory();
    }
}

/// Reserves capacity for `more` elements. Unwinds with [`OUT_OF_MEMORY`] if this fails.
#[inline]
pub fn reserve<T>(vector: &mut Vec<T>, more: usize) {
    if vector.capacity() - vector.len() < more {
        grow(vector, more);
    }
}

fn grow<T>(vector: &mut Vec<T>, more: usize) {
    check();
    if vector.try_reserve(more).is_err() {
        unwind_out_of_memory();
    }
}

/// Returns a copy of `bytes`. Unwinds with [`OUT_OF_MEMORY`] if there is no memory.
#[inline]
pub fn copy(bytes: &[u8]) -> Vec<u8> {
    let mut copy = Vec::new();
    reserve(&mut copy, bytes.len());
    copy.extend_from_slice(bytes);
    copy
}

/// Unwinds with [`OUT_OF_MEMORY`], without the message of a panic.
#[cold]
pub fn unwind_out_of_memory() -> ! {
    resume_unwind(Box::new(OUT_OF_MEMORY))
}

/// Whether a caught panic comes from [`unwind_out_of_memory`].
#[cfg(all(feature = "node", not(test)))]
pub fn is_out_of_memory(panic: &(dyn std::any::Any + Send)) -> bool {
    panic.downcast_ref::<&str>() == Some(&OUT_OF_MEMORY)
}

/// An allocator that uses the reserve if another allocator fails.
pub struct Reserved<A>(pub A);

/// Repeats a failed allocation of `size` bytes after releasing memory of the reserve.
#[cold]
fn retry(size: usize, allocate: impl Fn() -> *mut u8) -> *mut u8 {
    if size > BLOCK_BYTES {
        return ptr::null_mut();
    }
    IS_COMPLETE.store(false, Ordering::Relaxed);
    FREED.store(0, Ordering::Relaxed);
    release_to_host();
    for _ in 0..ATTEMPTS {
        let is_released = BLOCKS.iter().any(Block::release);
        let pointer = allocate();
        if !pointer.is_null() {
            return pointer;
        }
        if !is_released {
            thread::sleep(PAUSE);
        }
    }
    ptr::null_mut()
}

// SAFETY: all calls are passed on unchanged. A failed call has no effect.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Reserved<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_freed(-(layout.size() as isize));
        // SAFETY: guaranteed by the caller.
        let allocate = || unsafe { self.0.alloc(layout) };
        let pointer = allocate();
        if pointer.is_null() {
            return retry(layout.size(), allocate);
        }
        pointer
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_freed(-(layout.size() as isize));
        // SAFETY: guaranteed by the caller.
        let allocate = || unsafe { self.0.alloc_zeroed(layout) };
        let pointer = allocate();
        if pointer.is_null() {
            return retry(layout.size(), allocate);
        }
        pointer
    }

    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count_freed(layout.size() as isize);
        // SAFETY: guaranteed by the caller.
        unsafe { self.0.dealloc(pointer, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count_freed(layout.size() as isize - size as isize);
        // SAFETY: guaranteed by the caller. A failed call does not change the old allocation.
        let allocate = || unsafe { self.0.realloc(pointer, layout, size) };
        let moved = allocate();
        if moved.is_null() {
            return retry(size, allocate);
        }
        moved
    }
}
