//! Unnamed memory that several processes map, and the passing of its descriptor over a Unix domain socket. Only Linux
//! has this. `unshared_memory.rs` replaces this file on other systems.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::mem::{size_of_val, zeroed};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::ptr::{self, NonNull};
use std::sync::OnceLock;

/// The most descriptors in one message: one for each shard.
const DESCRIPTORS_MAX: usize = 64;
/// Room for the control message with these descriptors, in words for its alignment.
type Control = [u64; 2 + DESCRIPTORS_MAX / 2];
const TEXT_BYTES_MAX: usize = 512;
/// If a process could shrink the memory, the others would get `SIGBUS`.
const SEALS: i32 = libc::F_SEAL_SHRINK | libc::F_SEAL_GROW | libc::F_SEAL_SEAL;

fn checked<T: PartialOrd + Default>(result: T, call: &str) -> io::Result<T> {
    if result >= T::default() {
        return Ok(result);
    }
    let error = io::Error::last_os_error();
    Err(io::Error::new(error.kind(), format!("{call}: {error}")))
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
        let flags = libc::MFD_CLOEXEC | libc::MFD_ALLOW_SEALING;
        // SAFETY: the name is a C string. Old C libraries have no function for this call.
        let create =
            |flags: u32| unsafe { libc::syscall(libc::SYS_memfd_create, c"holdfast".as_ptr(), flags) };
        // Kernels before 6.3 do not know the flag, and hardened later ones require it.
        let descriptor = checked(create(flags | libc::MFD_NOEXEC_SEAL), "memfd_create")
            .or_else(|_| checked(create(flags), "memfd_create"))? as i32;
        // SAFETY: the descriptor is new.
        let file = unsafe { File::from_raw_fd(descriptor) };
        file.set_len(size as u64)?;
        // SAFETY: both calls take only numbers.
        unsafe {
            // Without this, a lack of memory would be a `SIGBUS` at the first store.
            checked(libc::fallocate(descriptor, 0, 0, size as _), "fallocate")?;
            checked(libc::fcntl(descriptor, libc::F_ADD_SEALS, SEALS), "fcntl")?;
        }
        let mut memory = SharedMemory::map(&file, size)?;
        memory.file = Some(file);
        Ok(memory)
    }

    fn map(file: &File, size: usize) -> io::Result<SharedMemory> {
        let (descriptor, access) = (file.as_raw_fd(), libc::PROT_READ | libc::PROT_WRITE);
        // SAFETY: this call takes only numbers.
        let seals = checked(unsafe { libc::fcntl(descriptor, libc::F_GET_SEALS) }, "fcntl")?;
        if seals & SEALS != SEALS || file.metadata()?.len() != size as u64 {
            return Err(io::Error::other("it has the layout of another release"));
        }
        // SAFETY: a new mapping does not affect others.
        let start = unsafe { libc::mmap(ptr::null_mut(), size, access, libc::MAP_SHARED, descriptor, 0) };
        checked(-i32::from(start == libc::MAP_FAILED), "mmap")?;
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

fn message_of(part: &mut libc::iovec, control: &mut Control) -> libc::msghdr {
    // SAFETY: zeroes are a valid `msghdr`, which has private padding with musl.
    let mut message: libc::msghdr = unsafe { zeroed() };
    (message.msg_iov, message.msg_iovlen) = (part, 1);
    message.msg_controllen = size_of_val(control) as _;
    message.msg_control = control.as_mut_ptr().cast();
    message
}

/// Sends `memories` and `text`, which must not be empty, over a connected socket. Never blocks.
pub fn send_memories(socket: i32, text: &str, memories: &[&SharedMemory]) -> io::Result<()> {
    let files = memories.iter().filter_map(|memory| memory.file.as_ref());
    let descriptors = Vec::from_iter(files.map(File::as_raw_fd).take(DESCRIPTORS_MAX));
    let mut part = libc::iovec {
        iov_base: text.as_ptr().cast_mut().cast(),
        iov_len: text.len().min(TEXT_BYTES_MAX),
    };
    let (mut control, bytes) = ([0; _], size_of_val(&descriptors[..]) as u32);
    let mut message = message_of(&mut part, &mut control);
    // SAFETY: `control` has room for the header and the descriptors, and the kernel only reads `text`.
    unsafe {
        let header = libc::CMSG_FIRSTHDR(&message);
        ((*header).cmsg_level, (*header).cmsg_type) = (libc::SOL_SOCKET, libc::SCM_RIGHTS);
        (*header).cmsg_len = libc::CMSG_LEN(bytes) as _;
        let data = libc::CMSG_DATA(header).cast();
        ptr::copy_nonoverlapping(descriptors.as_ptr(), data, descriptors.len());
        message.msg_controllen = libc::CMSG_SPACE(bytes) as _;
        let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
        checked(libc::sendmsg(socket, &message, flags), "sendmsg").map(drop)
    }
}

/// A connection on which another process calls [`send_memories`] once. No method blocks.
#[derive(Debug)]
pub struct MemoryReceiver(OwnedFd);

impl MemoryReceiver {
    /// Connects to the socket at `path`. Fails if its backlog is full, where `UnixStream::connect` would block.
    pub fn connect(path: &str) -> io::Result<MemoryReceiver> {
        // SAFETY: zeroes are a valid address.
        let mut address: libc::sockaddr_un = unsafe { zeroed() };
        address.sun_family = libc::AF_UNIX as _;
        if path.len() >= address.sun_path.len() {
            return Err(ErrorKind::InvalidFilename.into());
        }
        for (to, byte) in address.sun_path.iter_mut().zip(path.bytes()) {
            *to = byte as _;
        }
        let kind = libc::SOCK_STREAM | libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
        // SAFETY: the descriptor is new, and `address` outlives the call.
        unsafe {
            let socket = OwnedFd::from_raw_fd(checked(libc::socket(libc::AF_UNIX, kind, 0), "socket")?);
            let (start, bytes) = ((&raw const address).cast(), size_of_val(&address) as _);
            checked(libc::connect(socket.as_raw_fd(), start, bytes), "connect")?;
            Ok(MemoryReceiver(socket))
        }
    }

    /// Returns the text, and maps the memories, which must have `size` bytes. `None` if nothing has arrived yet.
    pub fn receive(&self, size: usize) -> io::Result<Option<(String, Vec<SharedMemory>)>> {
        let (mut text, mut control) = ([0; TEXT_BYTES_MAX], [0; _]);
        let mut part = libc::iovec {
            iov_base: text.as_mut_ptr().cast(),
            iov_len: text.len(),
        };
        let mut message = message_of(&mut part, &mut control);
        // SAFETY: the buffers of `message` outlive the call.
        let received = unsafe { libc::recvmsg(self.0.as_raw_fd(), &mut message, libc::MSG_CMSG_CLOEXEC) };
        let length = match checked(received, "recvmsg") {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(None),
            result => result? as usize,
        };
        // SAFETY: `recvmsg` has filled `message`.
        let files = unsafe { files_in(&message) };
        if length == 0 {
            return Err(io::Error::other("the connection was closed"));
        }
        if message.msg_flags & libc::MSG_CTRUNC != 0 {
            return Err(io::Error::other("this process may open no more descriptors"));
        }
        let memories = files.iter().map(|file| SharedMemory::map(file, size));
        let text = String::from_utf8_lossy(&text[..length]).into_owned();
        Ok(Some((text, memories.collect::<io::Result<_>>()?)))
    }
}

/// Takes the descriptors of a message.
///
/// # Safety
/// `recvmsg` has filled `message`, and nothing else owns its descriptors.
unsafe fn files_in(message: &libc::msghdr) -> Vec<File> {
    // SAFETY: the kernel has written the header, and as many descriptors as its length says.
    unsafe {
        let header = libc::CMSG_FIRSTHDR(message);
        if header.is_null() || (*header).cmsg_type != libc::SCM_RIGHTS {
            return Vec::new();
        }
        let count = ((*header).cmsg_len as u32 - libc::CMSG_LEN(0)) as usize / size_of::<i32>();
        let descriptors = std::slice::from_raw_parts(libc::CMSG_DATA(header).cast(), count);
        descriptors.iter().map(|&one| File::from_raw_fd(one)).collect()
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
