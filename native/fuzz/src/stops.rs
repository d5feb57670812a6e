//! Stops a script at a random step and depth.
//!
//! The script then starts again in a new Lua state, so its reply must not change. The engine itself asserts that no
//! error is raised outside of a protected call. It also asserts that each call between Rust and Lua that begins ends.

use holdfast::command::execute;
use holdfast::keyspace::Keyspace;
use holdfast::random::Rng;
use holdfast::reply::Reply;
use holdfast::script::{PlannedStop, with_planned_stop};
use std::hash::{DefaultHasher, Hasher};

const STOPS_PER_INPUT: usize = 3;

/// Calls the code in `ARGV[1]` at the depth `ARGV[2]`. Each letter of `ARGV[3]` is a way to go one level deeper.
const NESTED: &[u8] = b"
    local code, deepest, ways = loadstring(ARGV[1]), tonumber(ARGV[2]), ARGV[3]
    local function f(depth)
        if depth >= deepest then return pcall(code) end
        local at = depth % #ways + 1
        local way, deeper = ways:sub(at, at), function() return f(depth + 1) end
        if way == 'r' then return coroutine.resume(coroutine.create(deeper))
        elseif way == 'w' then return coroutine.wrap(deeper)()
        elseif way == 'p' then return pcall(deeper)
        elseif way == 'g' then return (('ab'):gsub('b', function() return tostring((deeper())) end))
        elseif way == 's' then table.sort({ 1, 2 }, function() deeper() end)
        else return setmetatable({}, { __index = deeper })[1] end
    end
    return { f(0) }";

/// Runs `code` below nested calls, and compares runs that are stopped with one that is not. All choices follow
/// from `code`, so that it reproduces a failure.
pub fn stop_at_random(code: &[u8]) {
    let mut hasher = DefaultHasher::new();
    hasher.write(code);
    let mut rng = Rng::new(hasher.finish());
    // Lua allows 200 nested calls. Its errors near that limit take paths that others do not.
    let nesting = ([0, 195][rng.below(2)] + rng.below(10)).to_string();
    let ways: Vec<u8> = (0..=rng.below(3)).map(|_| b"rrrwwpgsi"[rng.below(9)]).collect();
    let argv: [&[u8]; 6] = [b"EVAL", NESTED, b"0", code, nesting.as_bytes(), &ways];
    let run = || execute(&Keyspace::with_log_clock(0), &argv, 0, 1).unwrap_or_else(Reply::Error);
    let (reply, deepest) = with_planned_stop(None, run);
    for _ in 0..STOPS_PER_INPUT {
        let scale = [1, 1, 300, 100_000][rng.below(4)];
        let plan = PlannedStop {
            depth: [deepest, rng.below(deepest + 1)][rng.below(2)],
            allocations: rng.below(16),
            steps: rng.below(scale),
        };
        assert_eq!(with_planned_stop(Some(plan), run).0, reply, "{plan:?}");
    }
}
