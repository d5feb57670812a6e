//! Finds out, without running a script, whether it may ask for facts about the process.
//!
//! With a log, the calling process adds such facts to the request, so that all peers use the same ones (see
//! `command/script/observed.rs`). Most scripts need none, and their requests stay short.

/// The facts that the strings of a script, or its arguments, refer to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mentions(u8);

impl Mentions {
    /// `PUBLISH` or `SPUBLISH`.
    pub const PUBLISH: Mentions = Mentions(1);
    /// `PUBSUB`.
    pub const PUBSUB: Mentions = Mentions(1 << 1);
    /// `INFO`.
    pub const INFO: Mentions = Mentions(1 << 2);
    /// `OBJECT IDLETIME` or `OBJECT FREQ`.
    pub const USAGE: Mentions = Mentions(1 << 3);
    /// For a script that this peer has not loaded yet.
    pub const ALL: Mentions = Mentions(u8::MAX);

    const WORDS: [(&[u8], Mentions); 6] = [
        (b"publish", Mentions::PUBLISH),
        (b"spublish", Mentions::PUBLISH),
        (b"pubsub", Mentions::PUBSUB),
        (b"info", Mentions::INFO),
        (b"idletime", Mentions::USAGE),
        (b"freq", Mentions::USAGE),
    ];

    /// Searches the string literals of Lua code. A match in a comment only makes the request longer.
    pub fn of_source(source: &[u8]) -> Mentions {
        let word_after = |quote: usize| {
            let rest = &source[quote + 1..];
            &rest[..rest.iter().take_while(|byte| byte.is_ascii_alphabetic()).count()]
        };
        Mentions::default().with(memchr::memchr3_iter(b'\'', b'"', b'[', source).map(word_after))
    }

    /// Adds further strings. Redisson, for example, passes the name `PUBLISH` in `ARGV`.
    pub fn with<'a>(self, strings: impl Iterator<Item = &'a [u8]>) -> Mentions {
        let bits_of = |string: &[u8]| {
            let found = Mentions::WORDS
                .iter()
                .find(|(word, _)| string.eq_ignore_ascii_case(word));
            found.map_or(0, |(_, mention)| mention.0)
        };
        Mentions(strings.fold(self.0, |bits, string| bits | bits_of(string)))
    }

    /// Whether `mention` was found.
    pub fn has(self, mention: Mentions) -> bool {
        self.0 & mention.0 != 0
    }
}
