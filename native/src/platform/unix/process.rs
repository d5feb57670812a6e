//! The memory, threads and libraries of the process.

use std::ffi::c_void;
use std::ptr;

/// Whether `child_process.spawn` copies the page tables of the process. On macOS, Node.js uses `posix_spawn`.
pub const FORK_COPIES_PAGE_TABLES: bool = cfg!(target_os = "linux");

/// Takes `bytes` of memory directly from the system. Returns null if the system refuses.
pub fn map(bytes: usize) -> *mut u8 {
    let (access, kind) = (
        libc::PROT_READ | libc::PROT_WRITE,
        libc::MAP_PRIVATE | libc::MAP_ANON,
    );
    // SAFETY: a new mapping does not affect others.
    let pointer = unsafe { libc::mmap(ptr::null_mut(), bytes, access, kind, -1, 0) };
    if pointer == libc::MAP_FAILED {
        return ptr::null_mut();
    }
    pointer.cast()
}

/// Returns memory to the system.
///
/// # Safety
/// `pointer` was returned by [`map`] for the same `bytes`, and is unused.
pub unsafe fn unmap(pointer: *mut u8, bytes: usize) {
    // SAFETY: this is the whole mapping, and it is unused.
    unsafe { libc::munmap(pointer.cast(), bytes) };
}

/// Leaves a range of memory out of the processes that `fork` creates.
///
/// # Safety
/// A new process must not use the memory before it calls `exec`.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub unsafe fn exclude_from_fork(start: *mut c_void, bytes: usize) {
    // SAFETY: the call has no effect on this process.
    #[cfg(target_os = "linux")]
    unsafe {
        libc::madvise(start, bytes, libc::MADV_DONTFORK);
    }
}

/// Whether a seccomp filter may kill this process for a call outside of systemd's `@system-service`, or in its
/// `@privileged` or `@resources`. Ours are `adjtimex`, `setpriority` and `chown`, and each of them must check this first.
///
/// A process cannot read its filter, so every filter counts, except for that of a container engine, which returns errors.
#[cfg(target_os = "linux")]
pub fn filter_may_kill() -> bool {
    /// The kernel's `PROC_PID_INIT_INO`.
    const HOST_NAMESPACE: &str = "pid:[4026531836]";
    static IS_PLAIN_CONTAINER: std::sync::LazyLock<bool> = std::sync::LazyLock::new(|| {
        // A systemd unit can have a pid namespace too, in LXC or with `PrivatePIDs`. The variable alone would not do,
        // because a launcher in the unit can replace the environment.
        std::fs::read_link("/proc/self/ns/pid").is_ok_and(|name| name.as_os_str() != HOST_NAMESPACE)
            && std::env::var_os("INVOCATION_ID").is_none()
    });
    // SAFETY: this request has no arguments, and changes nothing.
    let mode = unsafe { libc::prctl(libc::PR_GET_SECCOMP) };
    mode > 0 && !*IS_PLAIN_CONTAINER
}

/// Returns false, because only Linux has seccomp.
#[cfg(not(target_os = "linux"))]
pub fn filter_may_kill() -> bool {
    false
}

/// Lowers the priority of the calling thread on Linux. On macOS, the same call would affect the whole process.
pub fn lower_priority() {
    /// With this value, a thread gets a tenth of the time of others if there are not enough processors. A higher
    /// value could suspend it for long while it holds a lock.
    const NICE: libc::c_int = 10;
    if cfg!(target_os = "linux") && !filter_may_kill() {
        // SAFETY: this only changes the priority of a thread. 0 means the calling thread.
        unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, NICE) };
    }
}

/// Keeps the addon in memory until the process ends. Node.js unloads an addon when the last worker thread that has
/// loaded it ends, although background threads of the addon may still be running.
///
/// On Linux, `build.rs` passes a flag with this effect to the linker. The linker of macOS has no such flag.
pub fn stay_loaded() {
    if cfg!(target_os = "linux") {
        return;
    }
    // SAFETY: zeroes are a valid `Dl_info`. If `dladdr` succeeds, it has stored the path of this library. The library
    // is loaded already, so `dlopen` runs no code of it.
    unsafe {
        let mut library: libc::Dl_info = std::mem::zeroed();
        if libc::dladdr(stay_loaded as *const c_void, &mut library) != 0 {
            let flags = libc::RTLD_LAZY | libc::RTLD_LOCAL | libc::RTLD_NOLOAD | libc::RTLD_NODELETE;
            libc::dlopen(library.dli_fname, flags);
        }
    }
}
