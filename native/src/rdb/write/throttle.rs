//! Limits the processor time of the encoder threads.
//!
//! Encoding competes for processors with the threads that write, and there may be no more processors than
//! writers. So encoders sleep while other threads of the process need the processors, after every few hundred
//! microseconds of work and without a lock. A writer never loses its processor for longer, and the scheduler
//! never stops an encoder that holds a lock.
//!
//! The need of the other threads is measured. Every few milliseconds, the encoders compare the processor time
//! of the whole process with the time of the threads that make the snapshot. They also compare their own
//! processor time with the time that has passed. They divide the remaining processors among themselves, but
//! always take [`FLOOR`] of them, so that a snapshot ends. While the rest of the process is idle, no encoder
//! sleeps, whatever other processes do.
//!
//! The fuller the pre-image queue, the less encoders sleep, because writers wait for them when it is full.
//! But first they save work: while they need more than the remaining processors, they do not compress, which
//! takes two thirds of the time of encoding. The file becomes larger, and the writers get that time.

use crate::clock;
use crate::sync::Mutex;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

/// The part of the processors that encoders always take.
const FLOOR: f64 = 0.05;
/// The part of the processors that encoders leave free while other threads are busy, to notice when these
/// need more.
const MARGIN: f64 = 0.25;
/// How long an encoder works before it may sleep.
const BURST_NS: u64 = 200_000;
/// How long it sleeps at most.
const SLEEP_NS_MAX: u64 = 3_000_000;
/// The duration of a measurement.
const WINDOW_NS: u64 = 4_000_000;
/// An encoder that may use this part of a processor or more does not sleep.
const DUTY_WHOLE: f64 = 0.6;
/// Encoders do not sleep while the rest of the process uses less than this part of a processor. An idle
/// process uses up to 0.12; a busy writer beside two encoders on two processors gets two thirds.
const IDLE: f64 = 0.25;
/// The weight of the last window in the moving average. Systems update the time of threads on other
/// processors only every few milliseconds, so a single window is imprecise.
const LAST_WINDOW_WEIGHT: f64 = 0.25;
/// A duty of 1.0 in `Throttle::duty`.
const DUTY_UNIT: f64 = 1024.0;

thread_local! {
    /// The number of the snapshot for which this thread has worked last, and the processor time of the thread
    /// then.
    static LAST_SEEN: Cell<(u64, u64)> = const { Cell::new((0, 0)) };
}

/// The measurements since `begun_ns`.
#[derive(Debug)]
struct Window {
    begun_ns: u64,
    process_ns: u64,
    /// Processor time of the threads that make the snapshot.
    worked_ns: u64,
    /// How long encoders waited for a processor.
    waited_ns: u64,
    /// The result of the windows before.
    need: Need,
}

impl Window {
    fn begin(now_ns: u64) -> Window {
        Window {
            begun_ns: now_ns,
            process_ns: clock::process_cpu_ns(),
            worked_ns: 0,
            waited_ns: 0,
            need: Need::default(),
        }
    }
}

/// The measurements of a complete window.
#[derive(Clone, Copy, Debug)]
struct Measured {
    passed_ns: u64,
    process_ns: u64,
    worked_ns: u64,
    waited_ns: u64,
}

/// The number of processors that the rest of the process needs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Need {
    /// Used by threads that do not work for the snapshot: a moving average.
    taken: f64,
    /// Used by any thread while encoders waited for a processor, in the last window.
    waited: f64,
}

impl Need {
    /// Returns the need after another window.
    fn after(self, window: &Measured) -> Need {
        let part = |ns: f64| ns / window.passed_ns as f64;
        let others = part(window.process_ns as f64 - window.worked_ns as f64);
        Need {
            taken: self.taken + (others - self.taken) * LAST_WINDOW_WEIGHT,
            waited: part(window.waited_ns as f64),
        }
    }

    /// Returns the part of its time that each of the `encoders` may work.
    fn duty(self, cores: f64, encoders: u32) -> f64 {
        if self.taken < IDLE {
            return 1.0;
        }
        let left = cores * (1.0 - MARGIN) - self.taken - self.waited;
        (left.max(cores * FLOOR) / f64::from(encoders.max(1))).min(1.0)
    }
}

/// The throttle of a single snapshot.
#[derive(Debug)]
pub(super) struct Throttle {
    /// The number of the snapshot, from 1.
    number: u64,
    cores: f64,
    window: Mutex<Window>,
    /// The part of its time that each encoder may work.
    duty: AtomicU32,
    /// Whether other threads need the processors.
    is_contended: AtomicBool,
    encoders: AtomicU32,
}

/// Measures the work of an encoder thread until it is dropped.
#[derive(Debug)]
pub(super) struct EncoderTimer<'a> {
    throttle: &'a Throttle,
    begun_ns: u64,
    cpu_ns: u64,
}

impl Default for Throttle {
    fn default() -> Self {
        static LAST: AtomicU64 = AtomicU64::new(0);
        Throttle {
            number: LAST.fetch_add(1, Ordering::Relaxed) + 1,
            cores: thread::available_parallelism().map_or(1.0, |cores| cores.get() as f64),
            window: Mutex::new(Window::begin(clock::boottime_ns())),
            duty: AtomicU32::new(DUTY_UNIT as u32),
            is_contended: AtomicBool::new(true),
            encoders: AtomicU32::new(0),
        }
    }
}

impl Throttle {
    /// Whether encoders have to save time, because the pre-image queue fills up faster than the remaining
    /// processors empty it. `fill` is the used part of the queue.
    pub(super) fn is_behind(&self, fill: f64) -> bool {
        fill > self.duty()
    }

    /// Whether other threads need the processors. True until the first window ends.
    pub(super) fn is_contended(&self) -> bool {
        self.is_contended.load(Ordering::Relaxed)
    }

    /// Starts to measure the work of this thread.
    pub(super) fn start(&self) -> EncoderTimer<'_> {
        self.encoders.fetch_add(1, Ordering::Relaxed);
        EncoderTimer {
            throttle: self,
            begun_ns: clock::boottime_ns(),
            cpu_ns: self.last_seen_ns(clock::thread_cpu_ns()),
        }
    }

    /// Counts the time that this thread has spent on the snapshot since its last measured work: it reads
    /// chunks and passes them on.
    pub(super) fn count_other_work(&self) {
        let cpu_ns = clock::thread_cpu_ns();
        let since_ns = self.last_seen_ns(cpu_ns);
        self.window.lock().worked_ns += cpu_ns - since_ns;
        LAST_SEEN.set((self.number, cpu_ns));
    }

    /// Returns the processor time of this thread after its last work for this snapshot, or `cpu_ns` if there
    /// was none.
    fn last_seen_ns(&self, cpu_ns: u64) -> u64 {
        let (number, seen_ns) = LAST_SEEN.get();
        if number == self.number { seen_ns } else { cpu_ns }
    }

    fn add(&self, now_ns: u64, worked_ns: u64, waited_ns: u64) {
        let mut window = self.window.lock();
        window.worked_ns += worked_ns;
        window.waited_ns += waited_ns;
        let passed_ns = now_ns.saturating_sub(window.begun_ns);
        if passed_ns < WINDOW_NS {
            return;
        }
        let next = Window::begin(now_ns);
        let measured = Measured {
            passed_ns,
            process_ns: next.process_ns.saturating_sub(window.process_ns),
            worked_ns: window.worked_ns,
            waited_ns: window.waited_ns,
        };
        let need = window.need.after(&measured);
        let duty = need.duty(self.cores, self.encoders.load(Ordering::Relaxed));
        self.duty.store((duty * DUTY_UNIT) as u32, Ordering::Relaxed);
        self.is_contended.store(duty < DUTY_WHOLE, Ordering::Relaxed);
        *window = Window { need, ..next };
    }

    fn duty(&self) -> f64 {
        f64::from(self.duty.load(Ordering::Relaxed)) / DUTY_UNIT
    }
}

/// Returns how long to sleep after `worked_ns` of work, to work for the part `duty` of the time.
fn sleep_ns(worked_ns: u64, duty: f64) -> u64 {
    if duty >= DUTY_WHOLE {
        return 0;
    }
    ((worked_ns as f64 * (1.0 / duty - 1.0)) as u64).min(SLEEP_NS_MAX)
}

impl EncoderTimer<'_> {
    /// Sleeps if the thread has used up its time. `fill` is the used part of the pre-image queue.
    pub(super) fn sleep_if_due(&mut self, fill: f64) {
        // First the cheap test: reading the processor time of a thread takes twenty times as long.
        if clock::boottime_ns().saturating_sub(self.begun_ns) < BURST_NS {
            return;
        }
        let worked_ns = clock::thread_cpu_ns().saturating_sub(self.cpu_ns);
        if worked_ns < BURST_NS {
            return;
        }
        self.count(worked_ns);
        let duty = self.throttle.duty().max(fill);
        let sleep_ns = sleep_ns(worked_ns, duty);
        if sleep_ns > 0 {
            thread::sleep(Duration::from_nanos(sleep_ns));
            // A late wake-up counts as waiting for a processor.
            self.begun_ns += sleep_ns;
        }
    }

    fn count(&mut self, worked_ns: u64) {
        let now_ns = clock::boottime_ns();
        let waited_ns = now_ns.saturating_sub(self.begun_ns).saturating_sub(worked_ns);
        self.throttle.add(now_ns, worked_ns, waited_ns);
        self.begun_ns = now_ns;
        self.cpu_ns += worked_ns;
        LAST_SEEN.set((self.throttle.number, self.cpu_ns));
    }
}

impl Drop for EncoderTimer<'_> {
    fn drop(&mut self) {
        let worked_ns = clock::thread_cpu_ns().saturating_sub(self.cpu_ns);
        self.count(worked_ns);
        self.throttle.encoders.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CORES: f64 = 2.0;
    const MS: u64 = 1_000_000;

    /// A window of 4 ms. Other threads used `taken` thousandths of a processor, and encoders waited for
    /// `waited` thousandths.
    fn window(taken: u64, waited: u64) -> Measured {
        Measured {
            passed_ns: 4 * MS,
            process_ns: 3 * MS + taken * 4_000,
            worked_ns: 3 * MS,
            waited_ns: waited * 4_000,
        }
    }

    /// The need after a number of equal windows.
    fn need(windows: usize, window: &Measured) -> Need {
        (0..windows).fold(Need::default(), |need, _| need.after(window))
    }

    fn is_about(value: f64, expected: f64) -> bool {
        (value - expected).abs() < 0.01
    }

    #[test]
    fn encoders_of_an_idle_process_never_sleep() {
        for waited in [0, 500, 2000] {
            for taken in [0, 120, 240] {
                assert_eq!(need(50, &window(taken, waited)).duty(CORES, 2), 1.0);
            }
        }
        assert_eq!(sleep_ns(BURST_NS, 1.0), 0);
    }

    #[test]
    fn encoders_share_the_remaining_processors() {
        let left = |taken, waited, encoders| need(50, &window(taken, waited)).duty(CORES, encoders);
        assert!(is_about(left(260, 0, 2), 0.62));
        assert!(is_about(left(1000, 0, 2), 0.25));
        assert!(is_about(left(1000, 0, 1), 0.5));
        assert!(is_about(left(500, 500, 2), 0.25));
        // No encoder is at work.
        assert!(is_about(left(1000, 0, 0), 0.5));
        // More than one processor for one encoder.
        assert_eq!(left(300, 0, 1), 1.0);
    }

    #[test]
    fn encoders_always_get_the_floor() {
        let floor = CORES * FLOOR;
        for (taken, waited) in [(1400, 0), (2000, 0), (1000, 2000), (2000, 2000)] {
            let duty = need(50, &window(taken, waited)).duty(CORES, 2);
            assert!(is_about(duty, floor / 2.0), "{taken} {waited}: {duty}");
        }
    }

    #[test]
    fn two_windows_detect_a_writer_and_a_single_odd_window_does_not() {
        // The least that a busy writer gets beside two encoders.
        assert_eq!(need(1, &window(600, 300)).duty(CORES, 2), 1.0);
        assert!(need(2, &window(600, 300)).duty(CORES, 2) < DUTY_WHOLE);
        // The system may update the time of an encoder too late: one window contains too little, the next too
        // much.
        let early = Measured {
            process_ns: 2 * MS,
            ..window(0, 0)
        };
        let late = window(250, 0);
        let known = (0..50).fold(Need::default(), |need, _| need.after(&early).after(&late));
        assert!(known.taken.abs() < 0.1, "{known:?}");
        let mut need = need(50, &window(0, 0));
        need = need.after(&window(900, 0));
        assert_eq!(need.duty(CORES, 2), 1.0);
    }

    #[test]
    fn sleep_fills_the_part_of_the_time_without_work() {
        assert_eq!(sleep_ns(BURST_NS, 0.5), BURST_NS);
        assert_eq!(sleep_ns(BURST_NS, 0.25), 3 * BURST_NS);
        assert_eq!(sleep_ns(10 * MS, 0.25), SLEEP_NS_MAX);
        assert_eq!(sleep_ns(BURST_NS, DUTY_WHOLE), 0);
        assert!(sleep_ns(BURST_NS, DUTY_WHOLE - 0.01) > 0);
    }

    #[test]
    fn work_between_measurements_counts_for_the_same_snapshot() {
        let throttle = Throttle::default();
        drop(throttle.start());
        let before_ns = throttle.window.lock().worked_ns;
        let begun_ns = clock::thread_cpu_ns();
        while clock::thread_cpu_ns() < begun_ns + MS / 2 {}
        throttle.count_other_work();
        let noted_ns = throttle.window.lock().worked_ns - before_ns;
        assert!(noted_ns >= MS / 2, "{noted_ns}");
        // Earlier work does not count for another snapshot.
        let other = Throttle::default();
        other.count_other_work();
        assert_eq!(other.window.lock().worked_ns, 0);
    }
}
