//! An apply thread that the simulator steps.

use crate::binding::log::apply_thread::{ApplyThread, Job};
use crate::binding::runtime::guard::Refused;
use crate::state_machine::Outcomes;
use crate::sync::Mutex;
use std::time::Duration;

/// Real time passes while a stepped thread executes an entry, but no virtual time.
const WAIT: Duration = Duration::from_secs(60);

/// A thread that makes progress only in [`SteppedThread::step`]. It gets all entries, even the short ones.
#[derive(Default)]
pub struct SteppedThread(Mutex<State>);

#[derive(Default)]
struct State {
    job: Option<Job>,
    /// The job runs when it is collected, so that the simulator's checkers never see a state that the log has not counted.
    is_collectable: bool,
    continuation: Option<Box<dyn FnOnce() + Send>>,
}

impl SteppedThread {
    pub fn start(&self, job: Job) {
        *self.0.lock() = State {
            job: Some(job),
            ..State::default()
        };
    }

    pub fn collect(&self, thread: &ApplyThread) -> Result<Option<Outcomes>, Refused> {
        let is_collectable = self.0.lock().is_collectable;
        let job = self.0.lock().job.take_if(|_| is_collectable);
        job.map_or(Ok(None), |job| thread.execute(&job, WAIT))
    }

    pub fn after_entry(&self, continuation: impl FnOnce() + Send + 'static) {
        self.0.lock().continuation = Some(Box::new(continuation));
    }

    /// Ends the entry, and runs what was queued behind it.
    pub fn step(&self) {
        let continuation = self.0.lock().continuation.take();
        self.0.lock().is_collectable = true;
        if let Some(continuation) = continuation {
            continuation();
        }
        self.0.lock().is_collectable = false;
    }
}
