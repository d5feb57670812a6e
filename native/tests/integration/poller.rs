//! The poller of the lanes, on real sockets. An event is pending when the call that causes it returns, so no test sleeps.

use holdfast::platform::{Poller, Stream};
use std::fs;
use std::io::{ErrorKind::WouldBlock, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

const NOW: Duration = Duration::ZERO;

/// Returns a polled stream, the socket that it duplicates, and the other end.
fn connect(poller: &Poller) -> (Stream, UnixStream, UnixStream) {
    let (original, peer) = UnixStream::pair().unwrap();
    // SAFETY: `original` is open.
    let stream = unsafe { Stream::duplicate(original.as_raw_fd()) }.unwrap();
    poller.add(&stream).unwrap();
    (stream, original, peer)
}

/// A second report would make the disk thread spin while the worker has the logs.
#[test]
fn input_and_the_end_are_each_reported_once() {
    let poller = Poller::new().unwrap();
    let (mut stream, original, mut peer) = connect(&poller);
    drop(original);
    assert!(!poller.wait(NOW));
    peer.write_all(b"a").unwrap();
    assert!(poller.wait(NOW) && !poller.wait(NOW));
    assert_eq!(stream.read(&mut [0; 2]).unwrap(), 1);
    assert_eq!(stream.read(&mut [0; 2]).unwrap_err().kind(), WouldBlock);
    peer.shutdown(Shutdown::Both).unwrap();
    assert!(poller.wait(NOW) && !poller.wait(NOW));
    assert_eq!(stream.read(&mut [0; 2]).unwrap(), 0);
    assert!(stream.write(b"a").is_err());
}

#[test]
fn room_is_reported_only_while_it_is_awaited() {
    let poller = Poller::new().unwrap();
    let (mut stream, _original, mut peer) = connect(&poller);
    for awaits in [true, false] {
        let written = std::iter::from_fn(|| stream.write(&[0; 65_536]).ok()).sum();
        poller.await_room(&stream, awaits).unwrap();
        assert!(!poller.wait(NOW));
        peer.read_exact(&mut vec![0; written]).unwrap();
        assert_eq!(poller.wait(NOW), awaits);
    }
    // The peer may read between a partial write and `await_room`.
    poller.await_room(&stream, true).unwrap();
    assert!(poller.wait(NOW));
}

#[test]
fn an_interrupt_ends_the_next_wait_and_is_not_an_event() {
    let (poller, timeout, started_at) = (Poller::new().unwrap(), Duration::from_secs(60), Instant::now());
    for _ in 0..2 {
        poller.interrupt();
        assert!(!poller.wait(timeout));
    }
    assert!(started_at.elapsed() < timeout);
}

#[test]
fn dropping_a_stream_closes_its_descriptor_and_ends_the_connection_despite_a_copy() {
    let poller = Poller::new().unwrap();
    let (stream, original, mut peer) = connect(&poller);
    // Other tests open descriptors meanwhile, so only those of this socket are counted.
    let socket = fs::read_link(format!("/proc/self/fd/{}", original.as_raw_fd())).unwrap();
    let descriptors = || {
        let paths = fs::read_dir("/proc/self/fd").unwrap().flatten();
        let targets = paths.flat_map(|entry| fs::read_link(entry.path()));
        targets.filter(|target| *target == socket).count()
    };
    assert_eq!(descriptors(), 2);
    drop(stream);
    assert_eq!(descriptors(), 1);
    peer.set_nonblocking(true).unwrap();
    assert_eq!(peer.read(&mut [0]).unwrap(), 0);
}
