//! Blocks of memory that any thread can return to the heap. An allocation of this size belongs to no thread in
//! mimalloc, so all threads can use its memory as soon as it is freed.

/// `MI_BCHUNK_BITS * MI_ARENA_SLICE_SIZE`: the size of the blocks into which mimalloc divides its memory.
/// Some allocations need a block that is completely free. Most of a block is never written, so it uses
/// addresses but no memory. On Windows, it counts towards the commit limit of the system.
pub const BLOCK_BYTES: usize = 32 << 20;

#[cfg(not(any(fuzzing, holdfast_system_heap)))]
pub use arena::{allocate, allow_system, free};
#[cfg(any(fuzzing, holdfast_system_heap))]
pub use system::{allocate, allow_system, free};

#[cfg(not(any(fuzzing, holdfast_system_heap)))]
mod arena {
    use super::BLOCK_BYTES;
    use crate::heap::arenas;
    use mimalloc::sys::{mi_free, mi_malloc, mi_option_disallow_os_alloc, mi_option_set_enabled};
    use std::ptr;

    /// Whether the heap may take more memory from the system.
    pub fn allow_system(is_allowed: bool) {
        // SAFETY: any thread may change an option.
        unsafe { mi_option_set_enabled(mi_option_disallow_os_alloc, !is_allowed) };
    }

    /// Returns a block, or null if the heap has no memory for it and cannot reserve more.
    pub fn allocate() -> *mut u8 {
        // SAFETY: any thread may allocate.
        let block = unsafe { mi_malloc(BLOCK_BYTES) };
        if !arenas::contain(block) {
            // SAFETY: the block is null or unused. The heap could not reuse its memory later.
            unsafe { mi_free(block) };
            return ptr::null_mut();
        }
        block.cast()
    }

    /// # Safety
    /// `block` was returned by [`allocate`] and is unused.
    pub unsafe fn free(block: *mut u8) {
        // SAFETY: guaranteed by the caller.
        unsafe { mi_free(block.cast()) };
    }
}

#[cfg(any(fuzzing, holdfast_system_heap))]
mod system {
    use super::BLOCK_BYTES;
    use std::alloc::{GlobalAlloc, Layout, System};

    const LAYOUT: Layout = Layout::new::<[u8; BLOCK_BYTES]>();

    /// There is no separate heap in this case.
    pub fn allow_system(_is_allowed: bool) {}

    /// Returns a block, or null if there is no memory.
    pub fn allocate() -> *mut u8 {
        // SAFETY: the size is not 0.
        unsafe { System.alloc(LAYOUT) }
    }

    /// # Safety
    /// `block` was returned by [`allocate`] and is unused.
    pub unsafe fn free(block: *mut u8) {
        // SAFETY: `allocate` has used the same allocator and layout.
        unsafe { System.dealloc(block, LAYOUT) };
    }
}
