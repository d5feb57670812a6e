//! The outcomes that a leader collects for processes that lack the shard (rule H3).

use super::*;

#[test]
fn long_replies_of_an_entry_for_non_hosts_are_limited() {
    const REPLY_BYTES: usize = 600_000;
    let mut log = Log::new();
    log.open(8);
    log.machine.set_non_hosts(vec![8]);
    log.run(8, 1, &[request(&["SET", "long", &"x".repeat(REPLY_BYTES)])]);
    log.machine.take_non_host_outcomes();

    let mut requests = vec![request(&["GETEX", "long"]); 5];
    requests.push(request(&["INCR", "counter"]));
    log.run(8, 2, &requests);
    assert_eq!(log.machine.take_non_host_outcomes().len() / REPLY_BYTES, 2);

    // The requests without a reply have taken effect, and the non-host receives their replies when it asks.
    log.run_acked(8, 8, 7, &[]);
    assert!(log.machine.take_non_host_outcomes().ends_with(b":1\r\n"));
}
