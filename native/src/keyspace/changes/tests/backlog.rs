use super::{Reader, words};
use crate::keyspace::changes::backlog::Backlog;
use crate::resp::encode_request;

/// Attaches a new replica. Also returns the replication id, which is `new_id` if a new stream has begun.
fn attach(backlog: &Backlog, new_id: &str, field_expiries: bool) -> (Reader, String) {
    let replica = Reader::new();
    let id = backlog.attach(&replica.inbox, String::new(), new_id.into(), field_expiries);
    (replica, id)
}

/// Reads the stream from `offset` to its end.
fn read(backlog: &Backlog, replica: &Reader, offset: u64) -> Option<Vec<u8>> {
    let mut all = Vec::new();
    loop {
        match backlog.read(&replica.inbox, offset + all.len() as u64)? {
            bytes if bytes.is_empty() => return Some(all),
            bytes => all.extend(bytes),
        }
    }
}

#[test]
fn records_only_after_a_replica_has_attached_and_wakes_it_when_it_waits() {
    let backlog = Backlog::default();
    backlog.send(&[b"EARLY"]);
    let (replica, _) = attach(&backlog, "a", false);
    backlog.send(&[b"FIRST"]);
    assert!(!replica.was_woken());
    assert_eq!(words(&read(&backlog, &replica, 0).unwrap()), "FIRST");
    backlog.send(&[b"SECOND"]);
    assert!(replica.was_woken());
}

#[test]
fn selects_a_database_after_a_change_and_for_a_new_replica() {
    let backlog = Backlog::default();
    let (replica, _) = attach(&backlog, "a", false);
    let mut write = Vec::new();
    encode_request(&[b"W"], &mut write);
    for database in [3, 3, 4] {
        backlog.append(Some((database, database)), &[&write]);
    }
    assert_eq!(
        words(&read(&backlog, &replica, 0).unwrap()),
        "SELECT 3 W W SELECT 4 W"
    );
    let offset = backlog.mark();
    backlog.append(Some((4, 4)), &[&write]);
    assert_eq!(words(&read(&backlog, &replica, offset).unwrap()), "SELECT 4 W");
}

#[test]
fn keeps_at_least_its_capacity_and_refuses_other_offsets() {
    let backlog = Backlog::default();
    backlog.set_capacity(100_000);
    let (replica, _) = attach(&backlog, "a", false);
    let stream: Vec<u8> = (0..1_000_000u32).map(|n| (n % 251) as u8).collect();
    for part in stream.chunks(70_001) {
        backlog.append(None, &[part]);
    }
    let extent = backlog.extent();
    assert!((100_000..200_000).contains(&(extent.end - extent.start)));
    assert!(read(&backlog, &replica, extent.start).unwrap() == stream[extent.start as usize..]);
    assert_eq!(read(&backlog, &replica, extent.start - 1), None);
    assert_eq!(read(&backlog, &replica, extent.end + 1), None);
}

#[test]
fn a_replica_without_field_expiries_ends_a_stream_that_has_them() {
    let backlog = Backlog::default();
    let (newer, _) = attach(&backlog, "a", true);
    backlog.send(&[b"HPEXPIREAT"]);
    let end = backlog.extent().end;
    let (older, id) = attach(&backlog, "b", false);
    assert_eq!(id, "b");
    assert!(newer.was_woken());
    assert_eq!(read(&backlog, &newer, end), None);
    assert_eq!(read(&backlog, &older, end), Some(Vec::new()));
    // The newer replica returns, and accepts the stream of the older one. Otherwise they would end it in turns.
    assert_eq!(attach(&backlog, "c", true).1, "b");
}
