use super::*;
use crate::command::execute_now;
use crate::keyspace::{Expiry, Keyspace, Scope};
use crate::reply::Reply;

/// Returns keys that collide with the public secrets for any seed. Their first word makes a factor of the
/// hash 0, which hides the second one.
fn colliding(count: u64) -> Vec<Vec<u8>> {
    let [_, _, word, ..] = RapidSecrets::seed_cpp(0).secrets;
    let key = |n: u64| [word, n, 0, 0].map(u64::to_le_bytes).concat();
    (0..count).map(key).collect()
}

fn distinct(keys: &[Vec<u8>], hash: impl Fn(&[u8]) -> u64) -> usize {
    keys.iter().map(|key| hash(key)).collect::<HashSet<_>>().len()
}

#[test]
fn keys_that_collide_under_the_public_secrets_do_not_in_a_keyspace() {
    let keys = colliding(10_000);
    for seed in [0, 1, 0x1234_5678_9abc_def0] {
        let public = RapidSecrets::seed_cpp(seed);
        assert_eq!(distinct(&keys, |key| rapidhash_v3_seeded(key, &public)), 1);
    }
    for hasher in [KeyHasher::default(), KeyHasher::shared(b"secret")] {
        let keyspace = Keyspace::new();
        keyspace.set_hasher(hasher);
        assert_eq!(distinct(&keys, |key| keyspace.hasher().hash(key)), keys.len());
    }
}

fn filled(secret: &[u8], keys: impl Iterator<Item = u32>) -> Keyspace {
    let keyspace = Keyspace::with_log_clock(0);
    keyspace.set_hasher(KeyHasher::shared(secret));
    for n in keys {
        let (key, due_at) = (format!("key:{n}"), i64::from(n % 100 + 1));
        let expiry = if n % 3 == 0 {
            Expiry::At(due_at)
        } else {
            Expiry::Never
        };
        keyspace
            .db_for(key.as_bytes())
            .put_string(key.as_bytes(), b"v", expiry);
    }
    keyspace
}

fn scanned(keyspace: &Keyspace) -> Vec<Vec<u8>> {
    let mut keys = Vec::new();
    keyspace
        .db(Scope::All)
        .scan(0, usize::MAX, |key, _| keys.push(key.to_vec()));
    keys
}

#[test]
fn keyspaces_with_one_secret_have_one_order_and_equal_parts() {
    let (one, other) = (filled(b"x", 0..5000), filled(b"x", (0..5000).rev()));
    assert_eq!(scanned(&one), scanned(&other));
    assert_eq!(one.digest_of(0..8), other.digest_of(0..8));
    let stranger = filled(b"y", 0..5000);
    assert_ne!(scanned(&one), scanned(&stranger));
    assert_eq!(one.digest(), stranger.digest());
}

#[test]
fn the_hasher_stays_when_the_content_is_replaced() {
    let keyspace = filled(b"x", 0..50_000);
    keyspace.verify();
    keyspace.set_log_ms(50);
    keyspace.reclaim(usize::MAX);
    keyspace.verify();
    assert_eq!(execute_now(&keyspace, &[b"FLUSHALL"]), Ok(Reply::OK));
    for n in 0..1000 {
        let (key, moved) = (format!("k{n}"), format!("m{n}"));
        let [key, moved] = [&key, &moved].map(String::as_bytes);
        execute_now(&keyspace, &[b"SET", key, b"v"]).expect("a string is set");
        execute_now(&keyspace, &[b"RENAME", key, moved]).expect("it is there");
    }
    keyspace.verify();
    keyspace.replace_with(filled(b"x", 0..1000));
    keyspace.verify();
    assert_eq!(scanned(&keyspace).len(), 1000 - 167);
}

#[test]
#[should_panic(expected = "must be empty")]
fn the_hasher_of_a_used_keyspace_cannot_change() {
    filled(b"x", 0..1).set_hasher(KeyHasher::default());
}
