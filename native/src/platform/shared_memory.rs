//! Unnamed memory that several processes map, and the passing of its descriptor over a Unix domain socket. Only Linux
//! has this. `unshared_memory.rs` replaces this file on other systems.

use super::borrow_file;
use rustix::fs::{self, FallocateFlags, MemfdFlags, SealFlags};
use rustix::io::Errno;
use rustix::net::{
    self, AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags,
    SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketAddrUnix, SocketFlags, SocketType,
};
use std::fs::File;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::ptr::{self, NonNull};
use std::sync::OnceLock;

/// The most descriptors in one message: one for each shard.
const DESCRIPTORS_MAX: usize = 64;
const CONTROL_BYTES: usize = rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX));
const TEXT_BYTES_MAX: usize = 512;
/// The size of `sun_path`, without the terminating zero.
const PATH_BYTES_MAX: usize = 107;
/// If a process could shrink the memory, the others would get `SIGBUS`.
const SEALS: SealFlags = SealFlags::SHRINK.union(SealFlags::GROW).union(SealFlags::SEAL);

/// Adds the name of the system call to its error.
fn in_call<T>(call: &str, result: Result<T, impl Into<io::Error>>) -> io::Result<T> {
    let named = |error: io::Error| io::Error::new(error.kind(), format!("{call}: {error}"));
    result.map_err(|error| named(error.into()))
}

/// A mapping of a sealed memfd. Unlike a file in the data directory, it never waits for a file system.
#[derive(Debug)]
pub struct SharedMemory {
    start: NonNull<u8>,
    size: usize,
    /// Only the creator keeps the descriptor, in order to send it.
    file: Option<File>,
}

// SAFETY: this type only unmaps the memory. Its users access it through atomics.
unsafe impl Send for SharedMemory {}
// SAFETY: as above.
unsafe impl Sync for SharedMemory {}

impl SharedMemory {
    /// Creates `size` bytes of zeroes.
    pub fn create(size: usize) -> io::Result<SharedMemory> {
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        // Kernels before 6.3 do not know the flag, and hardened later ones require it.
        let created = fs::memfd_create(c"holdfast", flags | MemfdFlags::NOEXEC_SEAL)
            .or_else(|_| fs::memfd_create(c"holdfast", flags));
        let file = File::from(in_call("memfd_create", created)?);
        file.set_len(size as u64)?;
        // Without this, a lack of memory would be a `SIGBUS` at the first store.
        let allocated = fs::fallocate(&file, FallocateFlags::empty(), 0, size as u64);
        in_call("fallocate", allocated)?;
        in_call("fcntl", fs::fcntl_add_seals(&file, SEALS))?;
        let mut memory = SharedMemory::map(&file, size)?;
        memory.file = Some(file);
        Ok(memory)
    }

    fn map(file: &File, size: usize) -> io::Result<SharedMemory> {
        let (descriptor, access) = (file.as_raw_fd(), libc::PROT_READ | libc::PROT_WRITE);
        let seals = in_call("fcntl", fs::fcntl_get_seals(file))?;
        if !seals.contains(SEALS) || file.metadata()?.len() != size as u64 {
            return Err(io::Error::other("it has the layout of another release"));
        }
        // SAFETY: a new mapping does not affect others.
        let start = unsafe { libc::mmap(ptr::null_mut(), size, access, libc::MAP_SHARED, descriptor, 0) };
        if start == libc::MAP_FAILED {
            return in_call("mmap", Err(io::Error::last_os_error()));
        }
        Ok(SharedMemory {
            start: NonNull::new(start.cast()).expect("the system does not map address 0"),
            size,
            file: None,
        })
    }

    /// The first byte, which is aligned to a page.
    #[inline]
    pub fn start(&self) -> NonNull<u8> {
        self.start
    }

    /// The number of bytes.
    pub fn size(&self) -> usize {
        self.size
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        // SAFETY: this is the whole mapping, and nothing borrows it any more.
        unsafe { libc::munmap(self.start.as_ptr().cast(), self.size) };
    }
}

/// Sends `memories` and `text`, which must not be empty, over a connected socket. Never blocks.
pub fn send_memories(socket: i32, text: &str, memories: &[&SharedMemory]) -> io::Result<()> {
    let files = memories.iter().filter_map(|memory| memory.file.as_ref());
    let descriptors = Vec::from_iter(files.map(File::as_fd).take(DESCRIPTORS_MAX));
    let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&descriptors));
    let parts = [IoSlice::new(&text.as_bytes()[..text.len().min(TEXT_BYTES_MAX)])];
    // SAFETY: the calling thread owns the socket, so it stays open during this call.
    let socket = in_call("sendmsg", unsafe { borrow_file(socket) })?;
    let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
    in_call("sendmsg", net::sendmsg(&*socket, &parts, &mut control, flags)).map(drop)
}

/// A connection on which another process calls [`send_memories`] once. No method blocks.
#[derive(Debug)]
pub struct MemoryReceiver(OwnedFd);

impl MemoryReceiver {
    /// Connects to the socket at `path`. Fails if its backlog is full, where `UnixStream::connect` would block.
    pub fn connect(path: &str) -> io::Result<MemoryReceiver> {
        if path.len() > PATH_BYTES_MAX {
            return Err(ErrorKind::InvalidFilename.into());
        }
        let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
        let created = net::socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None);
        let socket = in_call("socket", created)?;
        in_call("connect", net::connect(&socket, &SocketAddrUnix::new(path)?))?;
        Ok(MemoryReceiver(socket))
    }

    /// The descriptor of the connection.
    pub fn descriptor(&self) -> i32 {
        self.0.as_raw_fd()
    }

    /// Returns the text, and maps the memories, which must have `size` bytes. `None` if nothing has arrived yet.
    pub fn receive(&self, size: usize) -> io::Result<Option<(String, Vec<SharedMemory>)>> {
        let mut text = [0; TEXT_BYTES_MAX];
        let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
        // Closes the descriptors that are still in it when it is dropped.
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let parts = &mut [IoSliceMut::new(&mut text)];
        let received = match net::recvmsg(&self.0, parts, &mut control, RecvFlags::CMSG_CLOEXEC) {
            Err(Errno::WOULDBLOCK) => return Ok(None),
            result => in_call("recvmsg", result)?,
        };
        if received.bytes == 0 {
            return Err(io::Error::other("the connection was closed"));
        }
        if received.flags.contains(ReturnFlags::CTRUNC) {
            return Err(io::Error::other("this process may open no more descriptors"));
        }
        let memories = match control.drain().next() {
            Some(RecvAncillaryMessage::ScmRights(descriptors)) => descriptors
                .map(|descriptor| SharedMemory::map(&descriptor.into(), size))
                .collect::<io::Result<_>>()?,
            _ => Vec::new(),
        };
        let text = String::from_utf8_lossy(&text[..received.bytes]).into_owned();
        Ok(Some((text, memories)))
    }
}

/// Returns by how much the lease clock of this process is ahead of the machine's. It differs in a time namespace.
pub fn boottime_offset_ns() -> io::Result<i64> {
    /// A namespace's offsets cannot change once it has a process.
    static OFFSET_NS: OnceLock<i64> = OnceLock::new();
    if let Some(offset_ns) = OFFSET_NS.get() {
        return Ok(*offset_ns);
    }
    let offset_ns = match std::fs::read_to_string("/proc/self/timens_offsets") {
        Ok(offsets) => boottime_in(&offsets).ok_or_else(|| ErrorKind::InvalidData.into()),
        // This kernel has no time namespaces, unless `/proc` itself is missing.
        Err(error) if error.kind() == ErrorKind::NotFound => std::fs::metadata("/proc/self").map(|_| 0),
        Err(error) => Err(error),
    };
    let named = |error: io::Error| io::Error::other(format!("/proc/self/timens_offsets: {error}"));
    offset_ns.map(|ns| *OFFSET_NS.get_or_init(|| ns)).map_err(named)
}

/// Each line has a clock, seconds and nanoseconds. Early kernels print the clock's number instead of its name.
fn boottime_in(offsets: &str) -> Option<i64> {
    offsets.lines().find_map(|line| {
        let ["boottime" | "7", seconds, nanoseconds] = Vec::from_iter(line.split_whitespace())[..] else {
            return None;
        };
        let whole_ns = seconds.parse::<i64>().ok()?.checked_mul(1_000_000_000)?;
        whole_ns.checked_add(nanoseconds.parse().ok()?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::net::Shutdown;
    use std::os::unix::fs::MetadataExt;
    use std::os::unix::net::{UnixListener, UnixStream};
    use std::sync::atomic::AtomicU64;
    use std::sync::atomic::Ordering::Relaxed;

    const SIZE: usize = 8192;
    const LAST_WORD: usize = SIZE / 8 - 1;

    fn connection() -> (UnixStream, MemoryReceiver) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let listener = UnixListener::bind(&path).unwrap();
        let receiver = MemoryReceiver::connect(path.to_str().unwrap()).unwrap();
        (listener.accept().unwrap().0, receiver)
    }

    fn pass(text: &str, memories: &[&SharedMemory]) -> io::Result<(String, Vec<SharedMemory>)> {
        let (sender, receiver) = connection();
        send_memories(sender.as_raw_fd(), text, memories).unwrap();
        Ok(receiver.receive(SIZE)?.expect("the message has arrived"))
    }

    fn words(memory: &SharedMemory) -> &[AtomicU64] {
        // SAFETY: the mapping is aligned, has this size, and lives as long as `memory`.
        unsafe { std::slice::from_raw_parts(memory.start().cast().as_ptr(), memory.size() / 8) }
    }

    /// Returns memory that sends a memfd with only these `seals`.
    fn sealed_with(seals: SealFlags) -> SharedMemory {
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        let file = File::from(fs::memfd_create(c"test", flags).unwrap());
        file.set_len(SIZE as u64).unwrap();
        fs::fcntl_add_seals(&file, seals).unwrap();
        let mut memory = SharedMemory::create(SIZE).unwrap();
        memory.file = Some(file);
        memory
    }

    /// The device and inode of a memfd. Other tests open files meanwhile, so a total for the process would vary.
    #[derive(Clone, Copy, PartialEq)]
    struct Identity(u64, u64);

    impl Identity {
        fn of(memory: &SharedMemory) -> Identity {
            let metadata = memory.file.as_ref().unwrap().metadata().unwrap();
            Identity(metadata.dev(), metadata.ino())
        }

        fn descriptors(self) -> usize {
            let links = std::fs::read_dir("/proc/self/fd").unwrap();
            let files = links.filter_map(|link| std::fs::metadata(link.ok()?.path()).ok());
            files
                .filter(|file| Identity(file.dev(), file.ino()) == self)
                .count()
        }

        fn is_mapped(self) -> bool {
            let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
            let inode = self.1.to_string();
            let mut memfds = maps.lines().filter(|line| line.contains("/memfd:holdfast"));
            memfds.any(|line| line.split_whitespace().nth(4) == Some(&inode))
        }
    }

    #[test]
    fn two_mappings_see_each_others_stores() {
        let created = SharedMemory::create(SIZE).unwrap();
        let (text, received) = pass("größe", &[&created]).unwrap();
        assert_eq!((text.as_str(), received.len()), ("größe", 1));
        assert_ne!(created.start(), received[0].start());
        assert!(words(&received[0]).iter().all(|word| word.load(Relaxed) == 0));
        words(&created)[0].store(1, Relaxed);
        words(&received[0])[LAST_WORD].store(2, Relaxed);
        assert_eq!(words(&created)[LAST_WORD].load(Relaxed), 2);
        drop(created);
        assert_eq!(words(&received[0])[0].load(Relaxed), 1);
    }

    #[test]
    fn nobody_can_resize_the_memory() {
        let memory = SharedMemory::create(SIZE).unwrap();
        for size in [0, 2 * SIZE as u64] {
            let error = memory.file.as_ref().unwrap().set_len(size).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::PermissionDenied);
        }
    }

    #[test]
    fn a_receiver_gets_nothing_then_the_message_then_the_end() {
        let (sender, receiver) = connection();
        assert!(receiver.receive(SIZE).unwrap().is_none());
        send_memories(sender.as_raw_fd(), "text", &[]).unwrap();
        // Not `drop`, because a child process that another test is starting can hold a copy of the socket.
        sender.shutdown(Shutdown::Both).unwrap();
        assert_eq!(receiver.receive(SIZE).unwrap().unwrap().0, "text");
        let error = receiver.receive(SIZE).unwrap_err();
        assert_eq!(error.to_string(), "the connection was closed");
    }

    #[test]
    fn sending_on_a_closed_connection_fails() {
        let (sender, receiver) = connection();
        UnixStream::from(receiver.0).shutdown(Shutdown::Both).unwrap();
        let error = send_memories(sender.as_raw_fd(), "text", &[]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::BrokenPipe);
    }

    #[test]
    fn connecting_to_a_missing_or_too_long_path_fails() {
        let kind_of = |path: &str| MemoryReceiver::connect(path).unwrap_err().kind();
        assert_eq!(kind_of(&format!("/{}", "x".repeat(106))), ErrorKind::NotFound);
        assert_eq!(
            kind_of(&format!("/{}", "x".repeat(107))),
            ErrorKind::InvalidFilename
        );
    }

    #[test]
    fn up_to_64_memories_arrive_in_order() {
        let created = Vec::from_iter((0..=DESCRIPTORS_MAX as u64).map(|number| {
            let memory = SharedMemory::create(SIZE).unwrap();
            words(&memory)[0].store(number, Relaxed);
            memory
        }));
        for (sent, expected) in [(0, 0), (1, 1), (2, 2), (63, 63), (64, 64), (65, 64)] {
            let (_, received) = pass("text", &Vec::from_iter(&created[..sent])).unwrap();
            let numbers = received.iter().map(|memory| words(memory)[0].load(Relaxed));
            assert!(numbers.eq(0..expected), "{sent} memories");
        }
    }

    #[test]
    fn a_long_text_is_truncated_even_within_a_character() {
        let start = "x".repeat(TEXT_BYTES_MAX - 1);
        let (text, _) = pass(&format!("{start}ö and more"), &[]).unwrap();
        assert_eq!(text, format!("{start}\u{fffd}"));
    }

    #[test]
    fn memory_of_another_size_or_without_a_seal_is_refused_and_leaks_nothing() {
        assert!(pass("text", &[&sealed_with(SEALS)]).is_ok());
        let good = SharedMemory::create(SIZE).unwrap();
        for bad in [
            SharedMemory::create(SIZE - 1).unwrap(),
            SharedMemory::create(SIZE + 1).unwrap(),
            sealed_with(SealFlags::empty()),
            sealed_with(SEALS - SealFlags::SHRINK),
            sealed_with(SEALS - SealFlags::GROW),
            sealed_with(SEALS - SealFlags::SEAL),
        ] {
            let error = pass("text", &[&good, &bad, &good]).unwrap_err();
            assert_eq!(error.to_string(), "it has the layout of another release");
            assert_eq!(Identity::of(&bad).descriptors(), 1);
        }
        let identity = Identity::of(&good);
        drop(good);
        assert_eq!((identity.descriptors(), identity.is_mapped()), (0, false));
    }

    #[test]
    fn only_the_creator_keeps_a_descriptor_and_the_last_drop_unmaps() {
        let created = SharedMemory::create(SIZE).unwrap();
        let identity = Identity::of(&created);
        let received = pass("text", &[&created, &created]).unwrap();
        assert_eq!(identity.descriptors(), 1);
        drop(created);
        assert_eq!((identity.descriptors(), identity.is_mapped()), (0, true));
        drop(received);
        assert!(!identity.is_mapped());
    }

    #[test]
    fn the_boottime_offset_is_parsed() {
        for (offsets, expected) in [
            ("monotonic   5   6\nboottime    0   0\n", Some(0)),
            ("monotonic 5 6\nboottime 2 3\n", Some(2_000_000_003)),
            ("1 5 6\n7 2 3\n", Some(2_000_000_003)),
            // The nanoseconds of a negative offset count forwards, as in any `timespec`.
            ("boottime -2 500000000", Some(-1_500_000_000)),
            ("boottime 9223372036 854775807", Some(i64::MAX)),
            ("boottime 9223372036 854775808", None),
            ("boottime -9223372037 0", None),
            ("monotonic 5 6", None),
            ("boottime 2", None),
            ("boottime 2 3 4", None),
            ("boottime two 3", None),
            ("", None),
        ] {
            assert_eq!(boottime_in(offsets), expected, "{offsets}");
        }
    }

    proptest! {
        #[test]
        fn no_offsets_cause_a_panic(offsets in r"((boottime|7|\PC{0,3})( -?[0-9]{1,20}| \PC{0,3}){0,3}\n){0,3}") {
            boottime_in(&offsets);
        }

        #[test]
        fn each_valid_offset_is_parsed_exactly(ns in -9_000_000_000_000_000_000..=i64::MAX) {
            let line = format!("boottime {} {}", ns.div_euclid(1_000_000_000), ns.rem_euclid(1_000_000_000));
            prop_assert_eq!(boottime_in(&line), Some(ns));
        }
    }
}
