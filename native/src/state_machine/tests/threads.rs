//! Which thread executes a request (rule G4), and that the result does not depend on it.

use super::*;
use proptest::prelude::*;

const NEVER: u64 = u64::MAX;

/// Encodes a command, or a transaction of commands that `;` separates. `#N` stands for a text of N bytes.
fn encoded(text: &str) -> Vec<u8> {
    let word = |word: &str| match word.strip_prefix('#') {
        Some(bytes) => "x".repeat(bytes.parse().unwrap()),
        None => word.to_string(),
    };
    let commands = text.split(';').map(|command| {
        let words: Vec<_> = command.split_whitespace().map(word).collect();
        request(&Vec::from_iter(words.iter().map(String::as_str)))
    });
    match commands.collect::<Vec<_>>() {
        one if one.len() == 1 => one.concat(),
        all => [request(&["MULTI"]), all.concat(), request(&["EXEC"])].concat(),
    }
}

impl Log {
    /// Creates a log with the open session 7, and these writes of another session.
    fn with(writes: &[&str]) -> Log {
        let mut log = Log::new();
        log.open(7);
        log.open(8);
        log.run(8, 1, &Vec::from_iter(writes.iter().map(|text| encoded(text))));
        log
    }

    /// Applies an entry as the shard worker does. Returns where the worker has stopped, and the outcomes.
    fn split(&mut self, data: &[u8], until_ns: u64) -> (Option<Position>, String) {
        let (payload, mut outcomes) = (parsed(data), Outcomes::default());
        self.index += 1;
        let stopped = self
            .machine
            .apply_inline(self.index, &payload, 7, &mut outcomes, until_ns);
        let stopped = stopped.unwrap();
        if let Some(position) = stopped {
            self.machine.finish(&payload, position, 7, &mut outcomes);
        }
        (stopped, readable(outcomes))
    }
}

fn entry_of(texts: &[&str]) -> Vec<u8> {
    let requests: Vec<_> = texts.iter().map(|text| encoded(text)).collect();
    let requests: Vec<_> = requests.iter().map(Vec::as_slice).collect();
    entry_payload::encode(clocks(NOW), 1, &[(7, 1, 1, &requests)])
}

/// Returns the number of the requests that the worker executes itself.
fn inline_count(texts: &[&str]) -> usize {
    let elements = "#100 ".repeat(1_000);
    let mut log = Log::with(&[
        "SET small v",
        "SET large #100000",
        "SET medium #10000",
        "SET other #10000",
        &format!("RPUSH long {elements}"),
        "RPUSH heavy a #100000 b",
        "XADD stream * f #100000",
        "HOLDFAST.DB 3 SET small #100000",
    ]);
    let (stopped, _) = log.split(&entry_of(texts), NEVER);
    stopped.map_or(texts.len(), |position| position.request)
}

#[test]
fn the_worker_executes_requests_that_are_short_for_the_present_values() {
    for text in [
        "SET large v",
        "SET small v GET",
        "GETDEL small",
        "DEL small medium missing",
        "PUBLISH channel text",
        "LPOP long",
        "LMOVE long other LEFT RIGHT",
        "BRPOP heavy 0",
        "XADD stream MAXLEN ~ 0 * f v",
        "XADD short MAXLEN 0 * f v",
        "INCREX stock UBOUND 9 EX 9",
        "DECR stock; RPUSH long id",
        "GET small; DEL small",
    ] {
        assert_eq!(inline_count(&[text]), 1, "{text}");
    }
}

#[test]
fn the_worker_leaves_each_request_that_can_take_long() {
    for text in [
        "SET small #100000",
        "SET large v GET",
        "GETDEL large",
        "GETEX large",
        "DEL large",
        "DEL medium other",
        "HOLDFAST.DB 3 GETDEL small",
        &format!("DEL {}", "key ".repeat(1_000)),
        "LPOP long 1000",
        "LTRIM long 0 0",
        "XADD stream MAXLEN 0 * f ~",
        "XADD stream MINID ~ 5 LIMIT 0 * f v",
        "XADD stream ACKED MAXLEN ~ 0 * f v",
        "SET large v IFDNE 0000000000000000",
        "DELEX large IFDEQ 0000000000000000",
        "INCREX stock BYFLOAT 1e4000",
        "LPOP heavy; LPOP heavy",
        "SET small v; GET large",
        &["GET small"; 17].join(";"),
        "SETRANGE small 500000000 x",
        "SRANDMEMBER small -100000000",
        "ZUNIONSTORE to 1 small",
        "EVAL return 1 small",
        "FLUSHALL",
        "PFSELFTEST",
    ] {
        assert_eq!(inline_count(&[text]), 0, "{text:.40}");
    }
}

/// Whether the worker executes the second call of a script with one key. Another thread may be in a script meanwhile.
fn is_script_inline(script: &str, key: &str, is_busy: bool) -> bool {
    let mut log = Log::with(&["SET small 1", "HSET large f #100000"]);
    let call = request(&["EVAL", script, "1", key, "1"]);
    log.run(7, 1, slice::from_ref(&call));
    let (registered, data) = (
        log.machine.registered.clone(),
        entry_payload::encode(clocks(NOW), 1, &[(7, 2, 2, &[&call])]),
    );
    let _other = is_busy.then(|| registered.keyspace.try_gate());
    let apply =
        || (log.machine).apply_inline(log.index + 1, &parsed(&data), 7, &mut Outcomes::default(), NEVER);
    std::thread::scope(|scope| scope.spawn(apply).join().unwrap().unwrap().is_none())
}

#[test]
fn the_worker_executes_a_script_only_if_no_run_of_it_can_take_long() {
    for script in [
        "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
        "redis.call('set', KEYS[1], math.max(tonumber(ARGV[1]), redis.call('time')[1])) return { 1, 2 }",
    ] {
        assert!(is_script_inline(script, "small", false), "{script}");
        assert!(!is_script_inline(script, "small", true), "{script}");
    }
    assert!(is_script_inline(
        "return redis.call('hincrby', KEYS[1], 'n', 1)",
        "large",
        false
    ));
    assert!(!is_script_inline(
        "return redis.call('hgetall', KEYS[1])",
        "large",
        false
    ));
    for script in [
        "for i = 1, ARGV[1] do end",
        "while ARGV[2] do end",
        "repeat until ARGV[1]",
        "local function f() return ARGV[2] and f() end f()",
        "return ('x'):rep(ARGV[1])",
        "return string.find(KEYS[1], ARGV[1])",
        "return cjson.decode(ARGV[1])",
        "return ARGV[1] .. ARGV[1]",
        "local t = { ARGV, ARGV } return { t, t }",
        "ARGV[1] = ARGV",
        "redis.call('hgetall', 'large')",
        "redis.call('select', 3)",
        "redis.call('pfcount', KEYS[1], KEYS[1], KEYS[1])",
        "redis.call('keys', '*')",
        "redis.call('setrange', KEYS[1], ARGV[1], 'x')",
        "redis.call('append', KEYS[1], redis.call('get', KEYS[1]))",
        &"redis.call('incr', KEYS[1]) ".repeat(30),
    ] {
        assert!(!is_script_inline(script, "small", false), "{script}");
    }
}

#[test]
fn the_worker_sees_what_earlier_requests_of_the_entry_have_changed() {
    assert_eq!(inline_count(&["LPOP heavy", "LPOP heavy", "SET k v"]), 1);
    assert_eq!(inline_count(&["SET small #30000", "GET small"]), 1);
    assert_eq!(inline_count(&["SET large v", "GET large"]), 2);
}

#[test]
fn the_worker_stops_at_a_lock_at_an_eviction_and_at_its_time() {
    let stops = |data: &[u8], until_ns| Log::with(&[]).split(data, until_ns).0.is_some();
    assert!(!stops(&entry_of(&["SET k v"]), NEVER));
    assert!(stops(&entry_of(&["SET k v"]), 0));
    let evict = request(&["HOLDFAST.EVICT", "\0", "k"]);
    assert!(stops(
        &entry_payload::encode(clocks(NOW), 1, &[(0, 0, 0, &[&evict])]),
        NEVER
    ));
    for text in ["SET k v", "DEL k", "SET other v; INCR k"] {
        let mut log = Log::with(&[]);
        let (registered, data) = (log.machine.registered.clone(), entry_of(&[text]));
        let _reader = registered.keyspace.db_for(b"k");
        let stopped =
            (log.machine).apply_inline(log.index + 1, &parsed(&data), 7, &mut Outcomes::default(), NEVER);
        assert!(stopped.unwrap().is_some(), "{text}");
    }
}

proptest! {
    /// The runs repeat requests, leave gaps and name an unknown session. `SPOP` shows the seed of each request.
    #[test]
    fn the_result_does_not_depend_on_where_the_thread_changes(
        runs in prop::collection::vec((7..10u64, 1..6u64, 1..8u64, prop::collection::vec(0..5usize, 0..6)), 1..6),
    ) {
        let texts = ["SPOP set", "INCR n", "GET n", "SPOP set; LPUSH list x", "SUNIONSTORE copy set"].map(encoded);
        let requests: Vec<Vec<_>> = runs.iter().map(|run| run.3.iter().map(|&at| &texts[at][..]).collect()).collect();
        let runs: Vec<_> = runs.iter().zip(&requests).map(|(run, requests)| (run.0, run.1, run.2, &requests[..])).collect();
        let data = entry_payload::encode(clocks(NOW), 99, &runs);
        let members = Vec::from_iter((0..60).map(|member| member.to_string())).join(" ");
        let new_log = || Log::with(&[&format!("SADD set {members}")]);
        let state = |log: &Log| (log.machine.registered.keyspace.digest(), log.machine.save_state());

        let (mut whole, mut outcomes) = (new_log(), Outcomes::default());
        whole.machine.apply(whole.index + 1, &parsed(&data), 7, &mut outcomes).unwrap();
        let expected = (readable(outcomes), state(&whole));
        for until_ns in [0, NEVER] {
            let mut log = new_log();
            let (_, outcomes) = log.split(&data, until_ns);
            prop_assert_eq!(&(outcomes, state(&log)), &expected);
        }
    }
}
