use super::*;
use crate::value::{Collection, SetValue};

fn hash_of(key: &[u8]) -> u64 {
    KeyHasher::default().hash(key)
}

fn key(i: usize) -> Vec<u8> {
    format!("key:{i}").into_bytes()
}

/// Checks that staging tables for `expected` keys become the same as a keyspace with `keys` keys.
fn agrees(parts: usize, expected: usize, keys: usize) {
    let (plain, target) = (Keyspace::with_log_clock(0), Keyspace::with_log_clock(0));
    let plan = target.plan_staging(parts, expected);
    let mut staging_tables = plan.staging_tables();
    for i in 0..keys {
        let (key, hash) = (key(i), hash_of(&key(i)));
        let expiry = if i % 3 == 0 {
            Expiry::At(5 + i as i64 / 4)
        } else {
            Expiry::Never
        };
        let staging_table = &mut staging_tables[plan.part_of(0, hash)];
        assert!(!staging_table.contains(hash, &key));
        if i % 7 == 0 {
            let mut set = SetValue::default();
            set.add(&key);
            staging_table.put_value(hash, &key, set.into_value(), expiry, None);
            let mut set = SetValue::default();
            set.add(&key);
            plain.db_for(&key).put(&key, set.into_value(), expiry);
        } else {
            staging_table.put_string(hash, &key, b"value", expiry, Some(Usage::IdleSeconds(9)));
            plain.db_for(&key).put_string(&key, b"value", expiry);
        }
        assert!(staging_table.contains(hash, &key));
    }
    target.replace_with_staging(staging_tables);
    target.verify();
    assert_eq!(target.digest(), plain.digest());
    let (found, wanted) = (target.statistics(), plain.statistics());
    assert_eq!(
        (found.keys, found.expires, found.memory_by_type),
        (wanted.keys, wanted.expires, wanted.memory_by_type)
    );
    assert!(found.table_bytes <= 2 * wanted.table_bytes + (64 << 10) * parts);
    // The joined table works like any other.
    (0..keys).step_by(2).for_each(|i| {
        assert!(target.db_for(&key(i)).remove(&key(i)));
        target
            .db_for(&key(i + keys))
            .put_string(&key(i + keys), b"new", Expiry::Never);
    });
    target.set_log_ms(20);
    target.reclaim(usize::MAX);
    target.verify();
}

#[test]
fn staging_tables_become_the_content_of_a_keyspace() {
    for parts in [1, 2, 3, 4] {
        for (expected, keys) in [
            (0, 0),
            (0, 50),
            (0, 150_000),
            (150_000, 150_000),
            (1_000_000, 10_000),
        ] {
            agrees(parts, expected, keys);
        }
    }
}

#[test]
fn access_times_are_loaded() {
    let target = Keyspace::with_log_clock(1_000_000);
    let mut staging_tables = target.plan_staging(1, 1).staging_tables();
    staging_tables[0].put_string(
        hash_of(b"k"),
        b"k",
        b"v",
        Expiry::Never,
        Some(Usage::IdleSeconds(77)),
    );
    target.replace_with_staging(staging_tables);
    assert_eq!(target.db_for(b"k").usage(b"k"), Some(Usage::IdleSeconds(77)));
}
