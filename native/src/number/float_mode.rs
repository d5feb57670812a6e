//! The floating-point mode of the threads that holdfast owns.

/// Gives the calling thread the arithmetic of IEEE 754: rounding to the nearest number, and subnormal numbers.
///
/// A library that was linked with `-ffast-math`, such as another addon, makes the thread that loads it round numbers below
/// 1e-308 to 0. On Linux, new threads inherit that mode. A peer in such a process would store other scores than the rest of
/// its cluster. So each thread that applies entries, or that loads, saves or digests values, calls this function first. The
/// threads of the application keep their mode, because they change no replicated state.
pub fn reset_float_mode() {
    #[cfg(target_arch = "x86_64")]
    {
        /// All exceptions are masked, and no other bit is set.
        static DEFAULT_MXCSR: u32 = 0x1f80;
        // SAFETY: this is the mode that Rust assumes, and the instruction only reads the four bytes.
        unsafe {
            std::arch::asm!("ldmxcsr [{}]", in(reg) &raw const DEFAULT_MXCSR, options(nostack, readonly))
        };
    }
    #[cfg(target_arch = "aarch64")]
    {
        // SAFETY: 0 is the mode that Rust assumes.
        unsafe { std::arch::asm!("msr fpcr, xzr", options(nostack, nomem)) };
    }
}
