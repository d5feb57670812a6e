//! The memory, threads and libraries of the process.

use std::ffi::c_void;
use std::ptr;
use windows_sys::Win32::System::LibraryLoader::{
    GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS, GET_MODULE_HANDLE_EX_FLAG_PIN, GetModuleHandleExW,
};
use windows_sys::Win32::System::Memory::{
    MEM_COMMIT, MEM_RELEASE, MEM_RESERVE, PAGE_READWRITE, VirtualAlloc, VirtualFree,
};

/// Whether `child_process.spawn` copies the page tables of the process. Windows has no `fork`.
pub const FORK_COPIES_PAGE_TABLES: bool = false;

/// Takes `bytes` of memory directly from the system. Returns null if the system refuses.
pub fn map(bytes: usize) -> *mut u8 {
    // SAFETY: a new allocation does not affect others.
    unsafe { VirtualAlloc(ptr::null(), bytes, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE).cast() }
}

/// Returns memory to the system.
///
/// # Safety
/// `pointer` was returned by [`map`] for the same `bytes`, and is unused.
pub unsafe fn unmap(pointer: *mut u8, _bytes: usize) {
    // SAFETY: the allocation is unused. The size 0 stands for all of it.
    unsafe { VirtualFree(pointer.cast(), 0, MEM_RELEASE) };
}

/// Does nothing, because Windows has no `fork`.
///
/// # Safety
/// The function is only unsafe on Unix.
pub unsafe fn exclude_from_fork(_start: *mut c_void, _bytes: usize) {}

/// Returns false, because only Linux has seccomp.
pub fn filter_may_kill() -> bool {
    false
}

/// Does nothing. Windows runs a thread with a lower priority only if a processor is idle, or after it has waited for
/// seconds. Commands would wait as long for a lock that this thread holds.
pub fn lower_priority() {}

/// Keeps the addon in memory until the process ends. Node.js unloads an addon when the last worker thread that has
/// loaded it ends, although background threads of the addon may still be running.
pub fn stay_loaded() {
    let flags = GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN;
    let mut library = ptr::null_mut();
    // SAFETY: with the first flag, the second argument is any address in the library, and is not read.
    unsafe { GetModuleHandleExW(flags, stay_loaded as *const u16, &mut library) };
}
