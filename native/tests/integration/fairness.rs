//! A read beside a stream of writes gets its turn, although the writer locks again as soon as it has unlocked.

use holdfast::command::execute_now;
use holdfast::keyspace::{Db, Expiry, Keyspace, Scope};
use holdfast::version::LOCAL;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

const READS: usize = 100;
/// A read waits for one or two writes. The rest is for a reader that the system does not schedule for a while.
const WRITES_MAX: usize = 20 * READS;
/// How long a write holds its locks. The writer sleeps, so that a reader is asleep on the lock by the end.
const WRITE_TIME: Duration = Duration::from_millis(1);

/// Runs `read` repeatedly, while another thread writes with the locks that `lock` takes.
fn assert_reads_progress(lock: impl Fn(&Keyspace) -> Db<'_> + Sync, read: &[&[u8]]) {
    let (keyspace, reads, writes) = (Keyspace::new(), AtomicUsize::new(0), AtomicUsize::new(0));
    let is_running = || reads.load(SeqCst) < READS && writes.load(SeqCst) < WRITES_MAX;
    thread::scope(|scope| {
        scope.spawn(|| {
            while is_running() {
                let mut db = lock(&keyspace);
                db.put_string(b"k", b"v", Expiry::Never);
                writes.fetch_add(1, SeqCst);
                thread::sleep(WRITE_TIME);
            }
        });
        while is_running() {
            // Each read starts during a write. Otherwise one lucky moment would let all reads through.
            let seen = writes.load(SeqCst);
            while is_running() && writes.load(SeqCst) == seen {
                thread::sleep(WRITE_TIME / 10);
            }
            execute_now(&keyspace, read).expect("the read is valid");
            reads.fetch_add(1, SeqCst);
        }
    });
    assert_eq!(reads.into_inner(), READS, "reads during {WRITES_MAX} writes");
}

#[test]
fn writes_of_a_key_do_not_starve_its_readers() {
    assert_reads_progress(|keyspace| keyspace.db_for(b"k"), &[b"GET", b"k"]);
}

#[test]
fn scripts_do_not_starve_a_read_that_needs_the_gate() {
    fn lock_as_script(keyspace: &Keyspace) -> Db<'_> {
        let mut db = keyspace.db_for_script(LOCAL, None);
        db.lock_more(Scope::Keys(&[b"k"]));
        db
    }
    assert_reads_progress(lock_as_script, &[b"MGET", b"k", b"other"]);
}
