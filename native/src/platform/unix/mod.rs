//! Linux, with glibc or musl, and macOS.

pub mod clock;
pub mod descriptors;
pub mod files;
pub mod private;
pub mod process;
pub mod waker;
