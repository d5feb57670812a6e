//! Parses any bytes as requests, replies and payloads of log entries.
#![no_main]

use holdfast::resp::{Cursor, Limits, RequestParser, Stop};
use holdfast::resp::{Progress, Protocol, decode_reply, encode_reply, encode_request, parse_request};
use holdfast::state_machine::EntryPayload;
use libfuzzer_sys::fuzz_target;
use std::assert_matches;

/// Lower than those of clients, so that short inputs reach them.
const LIMITS: Limits = Limits {
    count_min: -9,
    bulk_bytes_max: 99,
    request_bytes_max: 150,
    anonymous_count_max: 10,
    anonymous_bulk_bytes_max: 80,
};

/// Parses a client's request that begins with a piece of `received` bytes. The rest arrives as the parser asks for it.
fn resumed(bytes: &[u8], mut received: usize, args_max: usize) -> Result<(Vec<&[u8]>, usize), Stop> {
    let (mut parser, mut args, mut at) = (RequestParser::default(), Vec::new(), 0);
    loop {
        let piece = bytes.get(..received).ok_or(Stop::NeedMore(0))?;
        let mut cursor = Cursor { bytes: piece, at };
        let step = parser.read(&mut cursor, &LIMITS, args_max, |_, arg| args.push(arg));
        at = cursor.at;
        match step {
            Ok(()) if parser.missing == 0 => return Ok((args, at)),
            Ok(()) => {}
            Err(Stop::NeedMore(more)) => received = at + more,
            Err(malformed) => return Err(malformed),
        }
    }
}

fuzz_target!(|bytes: &[u8]| {
    let whole = resumed(bytes, bytes.len(), usize::MAX);
    // The reason for a line at the limit of 64 KiB depends on the pieces.
    if bytes.len() < 64 * 1024 {
        assert_eq!(resumed(bytes, 0, 2), whole);
    }
    if let Ok((args, used)) = whole
        && !args.is_empty()
    {
        assert_eq!(parse_request(bytes), Ok(Progress::Done(args[..].into(), used)));
    }
    if let Ok(Progress::Done(args, _)) = parse_request(bytes) {
        let mut again = Vec::new();
        encode_request(&args, &mut again);
        match parse_request(&again) {
            Ok(Progress::Done(read, used)) => assert!(read == args && used == again.len()),
            other => panic!("{other:?}"),
        }
    }
    if let Ok(Progress::Done(reply, _)) = decode_reply(bytes) {
        let mut again = Vec::new();
        encode_reply(&reply, Protocol::Lossless, &mut again);
        assert_matches!(decode_reply(&again), Ok(Progress::Done(_, used)) if used == again.len());
        encode_reply(&reply, Protocol::Resp2, &mut again);
        encode_reply(&reply, Protocol::Resp3, &mut again);
    }
    if let Ok(payload) = EntryPayload::parse(bytes) {
        let requests = payload.batches.iter().map(|batch| batch.requests.len());
        assert!(requests.sum::<usize>() <= bytes.len());
    }
});
