//! The functions that scripts can call, which are written in Rust so that they count their steps.

use super::{assert_fails, assert_strings, run};

#[test]
fn patterns_follow_lua() {
    assert_strings(&[
        ("select(2, string.find('a.b', '.', 1, true))", "2"),
        ("string.match('key:42:x', ':(%d+):')", "42"),
        ("string.match('f(a(b)c)d', '%b()')", "(a(b)c)"),
        ("string.match('one two', '%f[%w]%w+$')", "two"),
        ("string.match('abab', '^(ab)%1$')", "ab"),
        ("string.match('abc', '()c')", "3"),
        ("string.match('abc', '^b')", "nil"),
        ("(string.gsub('abc', '%w', '%0%0', 2))", "aabbc"),
        ("(string.gsub('ab', '', '-'))", "-a-b-"),
        ("(string.gsub('a b', '%w', {a = 1}))", "1 b"),
    ]);
    assert_fails(run("return string.match('a', '[a')"), "malformed pattern");
}

#[test]
fn numbers_have_the_same_digits_on_every_platform() {
    assert_strings(&[
        ("10 ^ -5 == 1e-5", "true"),
        ("10 ^ 22 == 1e22", "true"),
        ("2 ^ -1074 > 0", "true"),
        ("2 ^ 0.5", "1.4142135623731"),
        (
            "0 .. ' ' .. 1 .. ' ' .. 10 .. ' ' .. -7 .. ' ' .. 1.5",
            "0 1 10 -7 1.5",
        ),
        ("1e14 - 1 .. ' ' .. 1e14", "99999999999999 1e+14"),
        ("string.format('%5.2f|%-4d|%x', 3.14159, 7, 255)", " 3.14|7   |ff"),
        ("bit.tohex(bit.rol(0x80000001, 1))", "00000003"),
        ("bit.arshift(-8, 33)", "-4"),
    ]);
}

#[test]
fn json_is_decoded_and_encoded() {
    assert_strings(&[
        (
            r#"cjson.encode(cjson.decode('{"a":[1,null,"x/y"]}'))"#,
            r#"{"a":[1,null,"x\/y"]}"#,
        ),
        (r#"cjson.decode('"\\ud83d\\ude00"')"#, "\u{1f600}"),
        ("cjson.encode({})", "{}"),
    ]);
    assert_fails(run("return cjson.decode('[1,')"), "Expected value");
    assert_fails(run("return cjson.decode(string.rep('[', 2000))"), "nested");
    assert_fails(run("return cjson.encode({[1000] = 1})"), "sparse");
}

#[test]
fn binary_formats_are_decoded_and_encoded() {
    assert_strings(&[
        (r"cmsgpack.pack({1, 'a', 300}) == '\147\1\161a\205\1\44'", "true"),
        ("cmsgpack.unpack(cmsgpack.pack({a = {-2.5}})).a[1]", "-2.5"),
        (
            r"struct.pack('>I2<i2s', 258, -2, 'a') == '\1\2\254\255a\0'",
            "true",
        ),
        (r"(struct.unpack('bc0', '\2abc'))", "ab"),
        ("redis.sha1hex('')", "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
    ]);
    assert_fails(
        run(r"return cmsgpack.unpack('\221\255\255\255\255')"),
        "Missing bytes",
    );
    assert_fails(run("return struct.unpack('i4', 'ab')"), "too short");
}
