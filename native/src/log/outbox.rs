//! The frames that one call of [`Logs::advance`](super::Logs::advance) has produced. All shards share one buffer for
//! each peer, so that the driver needs one system call for it.

use super::MemberId;

/// Once this many bytes are buffered for a peer, entries and requests wait for the next call. That lets the driver
/// report a congested connection before a lagging follower has been sent a full window from every shard.
const BYTES_MAX: usize = 1024 * 1024;
/// The initial size of a peer's send buffer. It fits a few short commands, so most buffers are allocated once.
const FIRST_CAPACITY: usize = 1024;

/// The frames for each peer.
#[derive(Debug, Default)]
pub struct Outbox {
    buffers: Vec<(MemberId, Vec<u8>)>,
    /// The peers whose connections are congested, and so take no entries or requests for now.
    pub congested: Vec<MemberId>,
    /// The same for lanes.
    pub(super) full_lanes: Vec<MemberId>,
    /// Set when [`Outbox::has_room`] has returned false because a buffer was full, which lasts until the driver takes
    /// it.
    pub was_full: bool,
    /// Set when [`Outbox::has_room`] has returned false because of `congested` or `full_lanes`.
    pub was_congested: bool,
}

impl Outbox {
    /// Whether entries or requests may be added for `peer`. Replies are small, and skip this check.
    pub fn has_room(&mut self, peer: MemberId) -> bool {
        if self.congested.contains(&peer) || self.full_lanes.contains(&peer) {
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

    /// Moves the frames for `peer` to the front, because a caller on that peer is waiting for them.
    pub fn hurry(&mut self, peer: MemberId) {
        if let Some(position) = self.buffers.iter().position(|(to, _)| *to == peer) {
            self.buffers.swap(0, position);
        }
    }

    /// Offers the frames of each peer to `send` in order, and removes those for which it returns true.
    pub(super) fn send_some(&mut self, mut send: impl FnMut(MemberId, &mut Vec<u8>) -> bool) {
        self.buffers.retain_mut(|(to, frames)| !send(*to, frames));
    }

    /// Returns the peer to which the result of the next [`Outbox::take`] belongs.
    pub fn next_receiver(&self) -> Option<MemberId> {
        self.buffers.first().map(|(to, _)| *to)
    }

    /// Removes and returns the frames for the next peer.
    pub fn take(&mut self) -> Option<Vec<u8>> {
        (!self.buffers.is_empty()).then(|| self.buffers.remove(0).1)
    }
}
