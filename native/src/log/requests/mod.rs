//! The way of a request from its caller to the leader, and of its outcome back (section 2.14).
//!
//! ```text
//! caller -> Mailbox -> Session -> (frame) -> Proposals -> entry -> outcome -> Session -> Mailbox -> caller
//! ```

mod mailbox;
mod own;
mod proposals;
mod role;
mod session;

pub use mailbox::{CALLERS, Mailbox, Queue, Submission};
pub use own::{OwnRequests, Route};
pub use proposals::Proposals;
pub use session::{AbandonCode, Abandoned};
