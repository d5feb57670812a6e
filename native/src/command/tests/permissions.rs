use super::{Denial, denial_of};
use crate::command::row::{KeyFlag, Keys};
use crate::command::table;
use crate::version::LOCAL;

#[track_caller]
fn check(permissions: &str, request: &str, expected: Option<Denial<'_>>) {
    let argv: Vec<_> = request.split(' ').map(str::as_bytes).collect();
    let denial = denial_of(permissions.as_bytes(), &argv, LOCAL);
    assert_eq!(denial, expected, "{request} with {permissions}");
}

/// Returns whether the rights to read all keys and to write all keys each suffice for a request.
fn suffices(request: &str) -> [bool; 2] {
    let argv: Vec<_> = request.split(' ').map(str::as_bytes).collect();
    [b"+* R*", b"+* W*"].map(|permissions| denial_of(permissions, &argv, LOCAL).is_none())
}

#[test]
fn the_last_rule_for_a_command_decides() {
    check("~*", "GET k", Some(Denial::Command));
    check("+* -get ~*", "GET k", Some(Denial::Command));
    check("-get +* ~*", "GET k", None);
    check("-* +get ~*", "gEt k", None);
    check("-* +get ~*", "GETDEL k", Some(Denial::Command));
}

#[test]
fn a_rule_can_name_the_first_argument() {
    check(
        "+xgroup -xgroup|destroy ~*",
        "XGROUP DESTROY k g",
        Some(Denial::Command),
    );
    check("+xgroup -xgroup|destroy ~*", "XGROUP CREATE k g $", None);
    check("+select|1", "SELECT 1", None);
    check("+select|1", "SELECT 10", Some(Denial::Command));
    check("+select|1", "SELECT", Some(Denial::Command));
}

#[test]
fn each_key_must_match_a_pattern() {
    check("+* ~a:* ~b", "MSET a:1 x b y", None);
    check("+* ~a:* ~b", "MSET a:1 x c y", Some(Denial::Key(1, b"c")));
    check("+* ~a:*", "EVAL script 1 a:1 c", None);
    check("+* Ra", "WATCH a b", Some(Denial::Key(1, b"b")));
}

#[test]
fn the_use_of_a_key_determines_the_rights() {
    assert_eq!(suffices("GET k"), [true, false]);
    assert_eq!(suffices("LPUSH k v"), [false, true]);
    assert_eq!(suffices("STRLEN k"), [true, true]);
    assert_eq!(suffices("LPOP k"), [false, false]);
    check("+*", "STRLEN k", Some(Denial::Key(0, b"k")));
    // One pattern must have both rights, as in Redis.
    check("+* Rk Wk", "LPOP k", Some(Denial::Key(0, b"k")));
}

#[test]
fn the_last_use_applies_to_all_further_keys() {
    check("+* Wout Rin*", "SUNIONSTORE out in1 in2", None);
    check(
        "+* Wout Rin1 Win2",
        "SUNIONSTORE out in1 in2",
        Some(Denial::Key(2, b"in2")),
    );
    check(
        "+* Rout Rin*",
        "SUNIONSTORE out in1",
        Some(Denial::Key(0, b"out")),
    );
}

#[test]
fn options_can_change_the_use_of_a_key() {
    assert_eq!(suffices("SET get get"), [false, true]);
    assert_eq!(suffices("SET k v get"), [false, false]);
    assert_eq!(suffices("SET k v IFEQ old"), [false, false]);
    assert_eq!(suffices("SET k v IFDNE 0123456789abcdef"), [false, false]);
    assert_eq!(suffices("DELEX k"), [false, true]);
    assert_eq!(suffices("DELEX k IFNE old"), [false, false]);
    assert_eq!(suffices("BITFIELD set GET u8 0"), [true, false]);
    assert_eq!(suffices("BITFIELD k GET u8 0 incrby u8 0 1"), [false, false]);
}

#[test]
fn a_subcommand_has_its_own_use_or_that_of_its_command() {
    assert_eq!(suffices("MEMORY USAGE k"), [true, true]);
    assert_eq!(suffices("OBJECT ENCODING k"), [true, true]);
    assert_eq!(suffices("XINFO STREAM k"), [true, false]);
    assert_eq!(suffices("XGROUP NOTHING k"), [false, true]);
}

#[test]
fn a_pattern_of_sort_needs_the_right_to_read_all_keys() {
    check(
        "+* ~list ~weight:*",
        "SORT list BY weight:*",
        Some(Denial::Lookup("BY")),
    );
    check("+* ~list", "SORT_RO list GET name:*", Some(Denial::Lookup("GET")));
    check("+* R*", "SORT list BY weight:*", None);
    check(
        "+* R*",
        "SORT list BY weight:* STORE out",
        Some(Denial::Key(1, b"out")),
    );
}

#[test]
fn channels_match_patterns_but_patterns_must_be_equal() {
    check("+* &news.*", "PUBLISH news.today text", None);
    check("+* &news.*", "SPUBLISH news.today text", None);
    check(
        "+* &news.*",
        "SUBSCRIBE news.today other",
        Some(Denial::Channel(1, b"other")),
    );
    check("+* &news.*", "PSUBSCRIBE news.*", None);
    check(
        "+* &news.*",
        "PSUBSCRIBE news.t*",
        Some(Denial::Channel(0, b"news.t*")),
    );
    check("+* &*", "PSUBSCRIBE news.t*", None);
}

#[test]
fn one_selector_must_allow_the_whole_request() {
    check("+get ~a\n+set ~b", "SET b v", None);
    check("+get ~a\n+set ~b", "SET a v", Some(Denial::Key(0, b"a")));
    // The selector that allows the most keys determines the reason.
    check("+mget ~a\n+mget ~b", "MGET a b", Some(Denial::Key(1, b"b")));
}

#[test]
fn only_writes_declare_a_change_of_a_key() {
    let changes = [KeyFlag::Insert, KeyFlag::Update, KeyFlag::Delete];
    for spec in table(LOCAL).filter(|spec| !spec.write) {
        let mut flags = spec.uses.iter().flat_map(|key_use| key_use.flags);
        assert!(!flags.any(|flag| changes.contains(flag)), "{}", spec.name);
    }
}

#[test]
fn exactly_the_keys_that_a_function_finds_declare_their_positions() {
    for spec in table(LOCAL) {
        let is_found = matches!(spec.keys, Keys::Found(_));
        let agrees = spec
            .uses
            .iter()
            .all(|key_use| key_use.position.is_some() == is_found);
        assert!(agrees && !(is_found && spec.uses.is_empty()), "{}", spec.name);
    }
}
