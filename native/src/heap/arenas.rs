//! Lists mimalloc's arenas: the memory areas that it has reserved, and never releases.
//!
//! mimalloc has no public function for that, so this is the one place that depends on its internal layout.

use mimalloc::sys::{mi_arena_area, mi_subproc_current};
use std::ffi::c_void;
use std::sync::atomic::{AtomicPtr, AtomicUsize, Ordering};

/// The first fields of `mi_subproc_t`.
#[repr(C)]
struct Subprocess {
    private: [usize; 3],
    arena_count: AtomicUsize,
    arenas: [AtomicPtr<c_void>; 160],
}

/// Returns the start and size of each arena, oldest first. Stops at an arena that another thread is still adding.
pub fn all() -> impl Iterator<Item = (*mut c_void, usize)> {
    // SAFETY: all threads belong to the main subprocess, which is never freed. Its id points to this layout in the
    // exact version of mimalloc that `Cargo.toml` selects.
    let process = unsafe { &*mi_subproc_current()._mi_subproc_id.cast::<Subprocess>() };
    let count = process.arena_count.load(Ordering::Acquire);
    process.arenas.iter().take(count).map_while(|arena| {
        let mut bytes = 0;
        // SAFETY: the id is that of an arena, or null.
        let start = unsafe { mi_arena_area(arena.load(Ordering::Acquire), &mut bytes) };
        (!start.is_null()).then_some((start, bytes))
    })
}

/// Whether `pointer` is in an arena. Otherwise mimalloc has mapped its memory separately, and unmaps it when it is freed.
pub fn contain(pointer: *const c_void) -> bool {
    all().any(|(start, bytes)| (start.addr()..start.addr() + bytes).contains(&pointer.addr()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fails if a new version of mimalloc has another layout.
    #[test]
    fn the_heap_is_in_the_arenas_and_the_stack_is_not() {
        let (on_heap, on_stack) = (Box::new(0u8), 0u8);
        assert!(contain((&raw const *on_heap).cast()));
        assert!(!contain((&raw const on_stack).cast()));
    }
}
