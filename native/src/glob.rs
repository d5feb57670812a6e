//! Glob patterns, as in `KEYS` and `SCAN ... MATCH`.
//!
//! `*` matches any bytes, `?` one byte, `[a-z0]` one of these bytes, `[^a-z]` any other byte. `\` escapes the
//! next byte. A class without a closing bracket ends with the pattern. If a match fails, only the last star
//! is tried again, one byte later. So matching takes at most as many steps as the product of both lengths.

/// Whether `pattern` matches the whole `text`.
pub fn matches(pattern: &[u8], text: &[u8]) -> bool {
    matches_within(pattern, text, &mut { usize::MAX })
}

/// The steps that [`try_matches`] allows for each byte of the pattern and of the text. Usual patterns need two.
const STEPS_PER_BYTE: usize = 16;
/// The steps that [`try_matches`] allows in addition, so that any pattern works if it and the text are short.
const STEPS_MIN: usize = 1 << 16;

/// The error for a pattern that [`try_matches`] has given up.
pub const TOO_SLOW: &str = "ERR the pattern needs too many steps for a long name; use a simpler pattern";

/// As [`matches`], for a pattern and a text that both come from clients. Returns `None` if the time would exceed a
/// constant multiple of their lengths.
///
/// `*aaa…ab` with 500,000 letters needs minutes for a channel of a million letters `a`. A `PUBLISH` would hold the
/// thread that applies the log for that time.
pub fn try_matches(pattern: &[u8], text: &[u8]) -> Option<bool> {
    let mut steps = STEPS_MIN + (pattern.len() + text.len()) * STEPS_PER_BYTE;
    let is_match = matches_within(pattern, text, &mut steps);
    (is_match || steps > 0).then_some(is_match)
}

/// As [`matches`], and subtracts the bytes of the pattern that it reads from `steps`. Returns false if none are left.
pub fn matches_within(pattern: &[u8], text: &[u8], steps: &mut usize) -> bool {
    let (mut p, mut t) = (0, 0);
    // The position after the last star, and the end of the text that this star matches.
    let mut star: Option<(usize, usize)> = None;
    while *steps > 0 {
        if pattern.get(p) == Some(&b'*') {
            *steps -= 1;
            p += 1;
            star = Some((p, t));
            if p == pattern.len() {
                return true;
            }
            continue;
        }
        let Some(&byte) = text.get(t) else {
            return p == pattern.len();
        };
        let (is_match, used) = step(&pattern[p..], byte);
        *steps = steps.saturating_sub(used.max(1));
        match (is_match, &mut star) {
            (true, _) => {
                p += used;
                t += 1;
            }
            (false, Some((after_star, end))) => {
                *end += 1;
                (p, t) = (*after_star, *end);
            }
            (false, None) => return false,
        }
    }
    false
}

/// Whether the pattern's first element, which is not a star, matches `byte`, and the length of this element.
fn step(pattern: &[u8], byte: u8) -> (bool, usize) {
    match *pattern {
        [] => (false, 0),
        [b'?', ..] => (true, 1),
        [b'[', ref class @ ..] => {
            let (matches, len) = class_matches(class, byte);
            (matches, 1 + len)
        }
        [b'\\', literal, ..] => (literal == byte, 2),
        [literal, ..] => (literal == byte, 1),
    }
}

/// Whether a class matches `byte`, and its length with the closing bracket. `class` starts after the opening
/// bracket.
fn class_matches(class: &[u8], byte: u8) -> (bool, usize) {
    let negated = class.first() == Some(&b'^');
    let mut at = usize::from(negated);
    let mut found = false;
    loop {
        match class[at..] {
            [] => break,
            [b'\\', literal, ..] => {
                found |= literal == byte;
                at += 2;
            }
            [b']', ..] => {
                at += 1;
                break;
            }
            [a, b'-', b, ..] => {
                found |= (a.min(b)..=a.max(b)).contains(&byte);
                at += 3;
            }
            [literal, ..] => {
                found |= literal == byte;
                at += 1;
            }
        }
    }
    (found != negated, at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(pattern: &str, fitting: &[&str], others: &[&str]) {
        for text in fitting {
            assert!(
                matches(pattern.as_bytes(), text.as_bytes()),
                "{pattern} fits {text}"
            );
        }
        for text in others {
            assert!(
                !matches(pattern.as_bytes(), text.as_bytes()),
                "{pattern} does not fit {text}"
            );
        }
    }

    #[test]
    fn documented_patterns() {
        check("h?llo", &["hello", "hallo", "hxllo"], &["hllo", "heello"]);
        check("h*llo", &["hllo", "heeeello"], &["hell", "ello"]);
        check("h[ae]llo", &["hello", "hallo"], &["hillo", "hllo"]);
        check("h[^e]llo", &["hallo", "hbllo"], &["hello"]);
        check("h[a-b]llo", &["hallo", "hbllo"], &["hcllo"]);
    }

    #[test]
    fn stars() {
        check("", &[""], &["a"]);
        check("*", &["", "a", "abc"], &[]);
        check("**", &["", "abc"], &[]);
        check("a*", &["a", "ab"], &["", "ba"]);
        check("*a", &["a", "ba", "aa"], &["", "ab"]);
        check("a*b*c", &["abc", "axxbxbxc", "abcbc"], &["acb", "abcx"]);
        check("user:*:name", &["user:1:name", "user::name"], &["user:1:names"]);
    }

    #[test]
    fn escapes() {
        check(r"\*", &["*"], &["a", r"\*"]);
        check(r"\[a]", &["[a]"], &["a"]);
        check("a\\", &["a\\"], &["a"]);
        check(r"[\]]", &["]"], &["\\", "a"]);
        check(r"[\-a]", &["-", "a"], &["\\"]);
    }

    #[test]
    fn odd_classes() {
        check("[z-a]", &["a", "m", "z"], &["-"]);
        check("[a-]", &["a", "]", "^"], &["-", "b"]);
        check("[]", &[], &["", "]", "a"]);
        check("[^]", &["a", "]"], &[""]);
        check("[ab", &["a", "b"], &["c", "ab"]);
        check("[", &[], &["[", "a"]);
    }

    #[test]
    fn many_stars_stay_fast() {
        let pattern = b"a*".repeat(200);
        let text = vec![b'a'; 20_000];
        assert!(matches(&pattern, &text));
        let mut hopeless = pattern.clone();
        hopeless.push(b'b');
        assert!(!matches(&hopeless, &text));
    }
}
