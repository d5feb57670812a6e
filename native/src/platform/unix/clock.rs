//! Clocks and processor time.

/// On macOS, this is `mach_continuous_time`, which counts the time of sleep. `CLOCK_MONOTONIC` does that as well, but
/// macOS derives it from the wall clock, so it has only microseconds and follows the corrections of the wall clock.
#[cfg(target_os = "macos")]
const BOOTTIME: libc::clockid_t = libc::CLOCK_MONOTONIC_RAW;
#[cfg(not(target_os = "macos"))]
const BOOTTIME: libc::clockid_t = libc::CLOCK_BOOTTIME;

#[cfg(target_os = "macos")]
const AWAKE: libc::clockid_t = libc::CLOCK_UPTIME_RAW;
#[cfg(not(target_os = "macos"))]
const AWAKE: libc::clockid_t = libc::CLOCK_MONOTONIC;

#[inline]
fn read(clock: libc::clockid_t) -> libc::timespec {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: `time` is a valid pointer, and all of these clocks exist on every supported system.
    unsafe { libc::clock_gettime(clock, &mut time) };
    time
}

#[inline]
fn nanoseconds(time: libc::timespec) -> u64 {
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// Returns the nanoseconds since the start of the system. This clock also runs while the system is suspended (rule
/// M3 in `docs/consensus.md`).
#[inline]
pub fn boottime_ns() -> u64 {
    nanoseconds(read(BOOTTIME))
}

/// Like [`boottime_ns`], without the time in which the system was suspended.
pub fn awake_ns() -> u64 {
    nanoseconds(read(AWAKE))
}

/// Returns the processor time of this thread in nanoseconds.
pub fn thread_cpu_ns() -> u64 {
    nanoseconds(read(libc::CLOCK_THREAD_CPUTIME_ID))
}

/// Returns the processor time of the process in nanoseconds.
pub fn process_cpu_ns() -> u64 {
    nanoseconds(read(libc::CLOCK_PROCESS_CPUTIME_ID))
}

/// Returns the seconds since the Unix epoch, and the nanoseconds of the current second.
#[inline]
pub fn wall_time() -> (i64, i64) {
    let time = read(libc::CLOCK_REALTIME);
    (time.tv_sec, time.tv_nsec)
}

/// Whether the kernel reports the wall clock as synchronized. False if it is not safe to ask.
#[cfg(target_os = "linux")]
pub fn is_wall_synchronized() -> bool {
    if super::process::filter_may_kill() {
        return false;
    }
    // SAFETY: zeroes are a valid `timex`. They request the state without a change.
    let mut state: libc::timex = unsafe { std::mem::zeroed() };
    // The C library's function can use `clock_adjtime`, which some containers forbid.
    // SAFETY: `state` is valid for the call, which fills it.
    let result = unsafe { libc::syscall(libc::SYS_adjtimex, &raw mut state) };
    result >= 0 && state.status & libc::STA_UNSYNC == 0
}

/// Returns false, because only Linux reliably reports whether the wall clock is synchronized.
#[cfg(not(target_os = "linux"))]
pub fn is_wall_synchronized() -> bool {
    false
}
