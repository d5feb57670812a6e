//! Calls, limits, and the independence of a script from the scripts before it.

use super::{Recorder, assert_fails, run};
use crate::reply::Reply;
use crate::script::{Engine, Script};
use crate::status::Status;

/// More steps than the shared state allows, and fewer than a script may take.
const LONG_LOOP: &str = "for i = 1, 2000000 do end";
/// A larger block than the shared state allows.
const LARGE_STRING: &str = "local large = string.rep('x', 2 ^ 21)";

#[test]
fn passes_keys_and_arguments_to_commands() {
    let mut host = Recorder::new();
    let reply = host.run(
        &Engine::default(),
        "return redis.call('HSET', KEYS[1], ARGV[2], 1.5)",
        0,
    );
    assert_eq!(reply, Ok(Reply::Int(1)));
    assert_eq!(host.commands, ["HSET key second 1.5"]);
}

#[test]
fn converts_results_by_the_rules_of_redis() {
    let cases = [
        ("3.99", Reply::Int(3)),
        ("true", Reply::Int(1)),
        ("false", Reply::Null),
        ("{1, nil, 3}", Reply::Array(vec![Reply::Int(1)])),
        ("{ok = 'FINE'}", Reply::Line("FINE".into())),
        ("{double = 0.5}", Reply::Double(0.5)),
        (
            "{map = {a = 1}}",
            Reply::Map(vec![(Reply::bulk(b"a"), Reply::Int(1))]),
        ),
        ("{set = {a = true}}", Reply::Set(vec![Reply::bulk(b"a")])),
    ];
    for (expression, expected) in cases {
        assert_eq!(run(&format!("return {expression}")), Ok(expected), "{expression}");
    }
    assert_eq!(run("redis.setresp(3) return false"), Ok(Reply::Bool(false)));
    assert_eq!(
        run("return {err = 'MINE no'}"),
        Err(Status::Owned("MINE no".into()))
    );
    assert_fails(run("local t = {} t[1] = t return t"), "stack limit");
}

#[test]
fn errors_name_their_line() {
    assert_fails(run("#!lua\n\nerror('broken')"), "user_script:3");
    let script = Script::parse(b"return\n+").unwrap();
    assert_fails(
        Engine::default().check(&script),
        "Error compiling script (new function): user_script:2",
    );
}

#[test]
fn a_script_that_starts_again_in_a_new_state_runs_each_command_once() {
    for heavy in [LONG_LOOP, LARGE_STRING] {
        let mut host = Recorder::new();
        let source = format!("local a = redis.call('A') {heavy} return {{a, redis.call('B')}}");
        let reply = host.run(&Engine::default(), &source, 0);
        assert_eq!(reply, Ok(Reply::Array(vec![Reply::Int(1), Reply::Int(2)])));
        assert_eq!(host.commands, ["A", "B"]);
    }
}

#[test]
fn a_script_that_starts_again_gets_the_same_random_numbers() {
    let draw = |between: &str, seed| {
        let source = format!("local a = math.random(1e9) {between} return {{a, math.random(1e9)}}");
        Recorder::new().run(&Engine::default(), &source, seed).unwrap()
    };
    assert_eq!(draw(LONG_LOOP, 5), draw("", 5));
    assert_ne!(draw("", 5), draw("", 6));
}

#[test]
fn earlier_scripts_do_not_change_a_result() {
    let probe = "local t, out = {}, {tostring({}), cjson.encode(1 / 3), math.random(1e9), redis.call('A')}
        for i = 1, 50 do t[{}] = i t['k' .. i] = -i end
        for _, value in pairs(t) do out[#out + 1] = value end
        return out";
    let used = Engine::default();
    for source in [
        "cjson.encode_number_precision(2) math.randomseed(9) redis.setresp(3)",
        "local t = {} for i = 1, 5000 do t[i] = tostring({}) end",
        probe,
    ] {
        Recorder::new().run(&used, source, 1).unwrap();
    }
    assert_eq!(Recorder::new().run(&used, probe, 0).unwrap(), run(probe).unwrap());
}

#[test]
fn a_script_cannot_leave_anything_in_the_globals() {
    for source in ["left = 1", "string.rep = nil", "rawset(_G, 'left', 1)"] {
        assert_fails(run(source), "readonly table");
    }
    for name in ["io", "dofile", "require"] {
        assert_fails(run(&format!("return {name}")), "nonexistent global");
    }
}

#[test]
fn a_script_cannot_catch_its_limit() {
    let engine = Engine::default();
    for source in [
        "while true do pcall(function() while true do end end) end",
        "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
        "xpcall(function() while true do end end, function() while true do end end)",
        "pcall(string.find, string.rep('a', 5000), '.-.-.-b')",
        "pcall(string.rep, 'x', 2 ^ 30)",
    ] {
        assert_fails(Recorder::new().run(&engine, source, 0), "SCRIPT_LIMIT");
        assert_eq!(Recorder::new().run(&engine, "return 1", 0), Ok(Reply::Int(1)));
    }
}

#[test]
fn the_work_of_commands_counts_as_steps() {
    let mut host = Recorder {
        command_steps: 3_000_000,
        ..Recorder::new()
    };
    assert_fails(
        host.run(&Engine::default(), "while true do redis.pcall('A') end", 0),
        "SCRIPT_LIMIT",
    );
    assert_eq!(host.commands.len(), 4);
}

#[test]
fn a_killed_script_ends_with_its_own_error() {
    let mut host = Recorder {
        kill_after: 1,
        ..Recorder::new()
    };
    let source = "redis.call('A') while true do pcall(function() end) end";
    assert_fails(host.run(&Engine::default(), source, 0), "killed by user");
}

#[test]
fn the_shared_state_frees_the_garbage_of_scripts() {
    let engine = Engine::default();
    for _ in 0..100 {
        Recorder::new()
            .run(&engine, "local t = {} for i = 1, 2000 do t[i] = {i} end", 0)
            .unwrap();
    }
    assert!((1..2 << 20).contains(&engine.bytes()), "{} bytes", engine.bytes());
}
