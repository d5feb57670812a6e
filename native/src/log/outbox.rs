//! The frames that one call of [`Logs::advance`](super::Logs::advance) has produced. All shards share one buffer for
//! each peer, so that the host needs one system call for it.

use super::MemberId;

/// With this many bytes for a peer, entries and requests wait for the next call. The host can then report a full
/// connection before a follower that catches up has been given the windows of all shards.
const BYTES_MAX: usize = 1024 * 1024;
/// Enough for the frames of a few short writes, so that most buffers are allocated once.
const FIRST_CAPACITY: usize = 1024;

/// The frames for each peer.
#[derive(Debug, Default)]
pub struct Outbox {
    buffers: Vec<(MemberId, Vec<u8>)>,
    /// The peers with a connection that takes no entries or requests now.
    pub congested: Vec<MemberId>,
    /// Set when [`Outbox::has_room`] has refused something that fits after the host has taken the buffers.
    pub was_full: bool,
    /// Set when it has refused something because of `congested`.
    pub was_congested: bool,
}

impl Outbox {
    /// Whether entries or requests may be added for `peer`. Replies are short, and need not ask.
    pub fn has_room(&mut self, peer: MemberId) -> bool {
        if self.congested.contains(&peer) {
            self.was_congested = true;
            return false;
        }
        let is_full = |(to, bytes): &(MemberId, Vec<u8>)| *to == peer && bytes.len() >= BYTES_MAX;
        let is_full = self.buffers.iter().any(is_full);
        self.was_full |= is_full;
        !is_full
    }

    /// Returns the buffer to which the next frame for `peer` is appended.
    pub fn to(&mut self, peer: MemberId) -> &mut Vec<u8> {
        let known = self.buffers.iter().position(|(to, _)| *to == peer);
        let position = known.unwrap_or_else(|| {
            self.buffers.push((peer, Vec::with_capacity(FIRST_CAPACITY)));
            self.buffers.len() - 1
        });
        &mut self.buffers[position].1
    }

    /// Lets the frames for `peer` leave before those for the others, because a caller there waits for them.
    pub fn hurry(&mut self, peer: MemberId) {
        if let Some(position) = self.buffers.iter().position(|(to, _)| *to == peer) {
            self.buffers.swap(0, position);
        }
    }

    /// Returns the peer to which the result of the next [`Outbox::take`] belongs.
    pub fn next_receiver(&self) -> Option<MemberId> {
        self.buffers.first().map(|(to, _)| *to)
    }

    /// Removes the frames of one peer.
    pub fn take(&mut self) -> Option<Vec<u8>> {
        (!self.buffers.is_empty()).then(|| self.buffers.remove(0).1)
    }
}
