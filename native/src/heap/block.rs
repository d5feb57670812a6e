//! Blocks of memory that any thread can return to the heap. An ordinary allocation returns to the thread that
//! made it.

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
    use std::ffi::{c_int, c_void};
    use std::mem::MaybeUninit;
    use std::ptr;

    /// `mi_memid_t`.
    #[repr(C)]
    struct MemoryId {
        pointer: [usize; 2],
        kind: c_int,
        flags: [u8; 3],
    }

    // These symbols exist in the exact version of mimalloc that `Cargo.toml` selects.
    unsafe extern "C" {
        fn mi_heap_main() -> *mut c_void;
        #[cfg_attr(
            target_env = "msvc",
            link_name = "?_mi_arenas_alloc@@YAPEAXPEAUmi_heap_s@@_K_N2PEAUmi_arena_s@@1HPEAUmi_memid_s@@@Z"
        )]
        fn _mi_arenas_alloc(
            heap: *mut c_void,
            size: usize,
            commit: bool,
            allow_large: bool,
            arena: *mut c_void,
            thread: usize,
            numa_node: c_int,
            id: *mut MemoryId,
        ) -> *mut c_void;
        #[cfg_attr(target_env = "msvc", link_name = "?_mi_arenas_free@@YAXPEAX_KUmi_memid_s@@@Z")]
        fn _mi_arenas_free(pointer: *mut c_void, size: usize, id: MemoryId);
    }

    /// `mi_option_disallow_os_alloc`.
    const DISALLOW_SYSTEM: c_int = 17;

    /// Whether the heap may take more memory from the system.
    pub fn allow_system(is_allowed: bool) {
        // SAFETY: any thread may change an option.
        unsafe { libmimalloc_sys::mi_option_set_enabled(DISALLOW_SYSTEM, !is_allowed) };
    }

    /// `MI_MEM_ARENA`: the memory is part of an area that the heap has reserved.
    const IN_ARENA: c_int = 7;

    /// Returns a block, or null if the heap has no memory for it and cannot reserve more.
    pub fn allocate() -> *mut u8 {
        let mut id = MaybeUninit::<MemoryId>::uninit();
        // SAFETY: any thread may call this function. If it returns a block, it writes the id, which fits into
        // the block.
        unsafe {
            let block = _mi_arenas_alloc(
                mi_heap_main(),
                BLOCK_BYTES,
                true,
                false,
                ptr::null_mut(),
                0,
                -1,
                id.as_mut_ptr(),
            );
            if block.is_null() {
                return ptr::null_mut();
            }
            let id = id.assume_init();
            if id.kind != IN_ARENA {
                // The heap could not reuse this memory later.
                _mi_arenas_free(block, BLOCK_BYTES, id);
                return ptr::null_mut();
            }
            block.cast::<MemoryId>().write(id);
            block.cast()
        }
    }

    /// # Safety
    /// `block` was returned by [`allocate`] and is unused.
    pub unsafe fn free(block: *mut u8) {
        // SAFETY: `allocate` has written the id to the start of the block.
        unsafe { _mi_arenas_free(block.cast(), BLOCK_BYTES, block.cast::<MemoryId>().read()) };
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
