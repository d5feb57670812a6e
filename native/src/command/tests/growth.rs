//! How the work of commands grows, counted in visited listpack entries. `npm run bench -- growth-commands` measures time.

use crate::command::testing::{TestDb, encoding, run, text, texts, with};
use crate::reply::Reply;
use crate::structure::listpack::VISITS;

const LEN: usize = 120;
/// The visits of a few passes over a listpack of pairs.
const LINEAR: usize = 8 * LEN;

fn packed_values() -> TestDb {
    let each = |item: fn(usize) -> String| (0..LEN).map(item).collect::<Vec<_>>().join(" ");
    let (members, pairs) = (each(|i| format!("m{i}")), each(|i| format!("{i} m{i}")));
    with(&[
        &format!("HSET hash {pairs}"),
        &format!("HSETEX timed EX 99 FIELDS {LEN} {pairs}"),
        &format!("SADD set {members}"),
        &format!("ZADD zset {pairs}"),
    ])
}

/// Unlike [`TestDb::run`], this does not verify the keyspace, which would visit all entries.
fn visits(db: &TestDb, argv: &[&[u8]]) -> usize {
    VISITS.set(0);
    crate::command::execute::execute(&db.keyspace, argv, db.now_ms(), 1).expect("a valid request");
    VISITS.get()
}

#[test]
fn a_command_does_not_search_a_listpack_for_each_element() {
    let db = packed_values();
    for line in [
        "HRANDFIELD hash 100",
        "HRANDFIELD timed -100",
        "SRANDMEMBER set 100",
        "ZRANDMEMBER zset 100",
        "SUNION set set",
        "SINTER set set",
        "ZINTER 2 zset zset",
        "SPOP set 90",
    ] {
        let count = visits(&db, &line.split(' ').map(str::as_bytes).collect::<Vec<_>>());
        assert!(count < LINEAR, "{line}: {count}");
    }
}

#[test]
fn copying_or_restoring_a_listpack_is_linear() {
    let db = packed_values();
    for key in ["hash", "timed", "set", "zset"] {
        let Reply::Bulk(payload) = db.run(&["DUMP", key]) else {
            panic!("{key} is missing")
        };
        let requests: [&[&[u8]]; 2] = [
            &[b"COPY", key.as_bytes(), b"to"],
            &[b"RESTORE", b"to", b"0", &payload],
        ];
        for request in requests {
            let count = visits(&db, request);
            assert!(count < LINEAR, "{key}: {count}");
            assert_eq!(run(&db, "DUMP to"), Reply::bulk(&payload));
            assert_eq!(encoding(&db, "to"), encoding(&db, key));
            run(&db, "DEL to");
        }
    }
}

#[test]
fn a_list_is_copied_node_by_node() {
    let db = with(&[
        "RPUSH list a b c",
        "HOLDFAST.CONFIG list-max-listpack-size 1",
        "COPY list to",
    ]);
    assert_eq!(encoding(&db, "to"), Some("listpack"));
    assert_eq!(text(&db, "LRANGE to 0 -1"), "a b c");
}

#[test]
fn a_difference_with_many_small_sets_keeps_the_order_of_the_first() {
    let db = packed_values();
    for line in ["SADD a m0 x", "SADD b m1", "SADD c m1 m2"] {
        run(&db, line);
    }
    let rest: Vec<_> = (3..LEN).map(|i| format!("m{i}")).collect();
    assert_eq!(texts(&db, "SDIFF set a b missing c"), rest);
    assert_eq!(texts(&db, "ZDIFF 5 zset a b missing c"), rest);
}

#[test]
fn removing_an_element_at_an_end_of_a_list_ignores_the_other_nodes() {
    let push = format!("RPUSH list{}", " x".repeat(1000));
    let db = with(&["HOLDFAST.CONFIG list-max-listpack-size 1", &push]);
    for count in ["1", "-1"] {
        assert!(visits(&db, &[b"LREM", b"list", count.as_bytes(), b"x"]) < 50);
    }
}
