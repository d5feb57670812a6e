//! The path of a request from its caller to the leader, and of its outcome back (section 2.14).
//!
//! ```text
//! caller -> Mailbox -> ClientSession -> (frame) -> Proposals -> entry -> outcome -> ClientSession -> Mailbox -> caller
//! ```

mod mailbox;
mod own;
mod proposals;
mod session;
mod waiting_reads;

pub use mailbox::{CALLERS, Call, Mailbox, Replies, Submission};
pub use own::{OutcomeSource, OwnRequests, Route};
pub use proposals::Proposals;
pub use session::{AbandonCode, Abandoned};
pub use waiting_reads::{ReadWait, WaitingReads};
