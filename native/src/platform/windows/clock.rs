//! Clocks and processor time.

use windows_sys::Win32::Foundation::{FILETIME, HANDLE};
use windows_sys::Win32::System::Performance::{QueryPerformanceCounter, QueryPerformanceFrequency};
use windows_sys::Win32::System::SystemInformation::GetSystemTimePreciseAsFileTime;
use windows_sys::Win32::System::Threading::{
    GetCurrentProcess, GetCurrentThread, GetProcessTimes, GetThreadTimes,
};
use windows_sys::Win32::System::WindowsProgramming::QueryUnbiasedInterruptTime;
use windows_sys::core::BOOL;

const SECOND_NS: u64 = 1_000_000_000;
/// The unit of a `FILETIME`.
const TICK_NS: u64 = 100;
const TICKS_PER_SECOND: u64 = SECOND_NS / TICK_NS;
/// The seconds from 1601, where a `FILETIME` begins, to 1970.
const UNIX_EPOCH_S: i64 = 11_644_473_600;

fn ticks(time: FILETIME) -> u64 {
    u64::from(time.dwHighDateTime) << 32 | u64::from(time.dwLowDateTime)
}

/// Returns the nanoseconds since the start of the system. The performance counter includes the time of standby and
/// hibernation ("Acquiring high-resolution time stamps" by Microsoft), as rule M3 in `docs/consensus.md` requires.
pub fn boottime_ns() -> u64 {
    let (mut count, mut frequency) = (0, 0);
    // SAFETY: both pointers are valid, and then neither call can fail.
    unsafe {
        QueryPerformanceCounter(&mut count);
        QueryPerformanceFrequency(&mut frequency);
    }
    let (count, frequency) = (count as u64, frequency as u64);
    // Whole seconds are converted separately, because `count * SECOND_NS` overflows half an hour after the start.
    count / frequency * SECOND_NS + count % frequency * SECOND_NS / frequency
}

/// Like [`boottime_ns`], without the time in which the system was suspended. It advances in steps of about 16 ms.
pub fn awake_ns() -> u64 {
    let mut ticks = 0;
    // SAFETY: the pointer is valid.
    unsafe { QueryUnbiasedInterruptTime(&mut ticks) };
    ticks * TICK_NS
}

/// `GetThreadTimes` or `GetProcessTimes`.
type GetTimes =
    unsafe extern "system" fn(HANDLE, *mut FILETIME, *mut FILETIME, *mut FILETIME, *mut FILETIME) -> BOOL;

fn cpu_ns(get_times: GetTimes, owner: HANDLE) -> u64 {
    let [mut created, mut ended, mut kernel, mut user] = [FILETIME::default(); 4];
    // SAFETY: all pointers are valid, and an invalid handle is an error.
    unsafe { get_times(owner, &mut created, &mut ended, &mut kernel, &mut user) };
    (ticks(kernel) + ticks(user)) * TICK_NS
}

/// Returns the processor time of this thread in nanoseconds. It advances in steps of about 16 ms, which is too coarse
/// for the throttle of snapshots: their encoders pause much less than on other systems.
pub fn thread_cpu_ns() -> u64 {
    // SAFETY: returns a constant.
    cpu_ns(GetThreadTimes, unsafe { GetCurrentThread() })
}

/// Returns the processor time of the process in nanoseconds. It advances in steps of about 16 ms.
pub fn process_cpu_ns() -> u64 {
    // SAFETY: returns a constant.
    cpu_ns(GetProcessTimes, unsafe { GetCurrentProcess() })
}

/// Returns the seconds since the Unix epoch, and the nanoseconds of the current second.
pub fn wall_time() -> (i64, i64) {
    let mut time = FILETIME::default();
    // SAFETY: the pointer is valid.
    unsafe { GetSystemTimePreciseAsFileTime(&mut time) };
    let (seconds, rest) = (ticks(time) / TICKS_PER_SECOND, ticks(time) % TICKS_PER_SECOND);
    (seconds as i64 - UNIX_EPOCH_S, (rest * TICK_NS) as i64)
}

/// Returns false, because the kernel does not report whether the wall clock is synchronized.
pub fn is_wall_synchronized() -> bool {
    false
}
