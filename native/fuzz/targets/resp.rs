//! Parses any bytes as requests, replies and payloads of log entries.
#![no_main]

use holdfast::resp::{Progress, Protocol, decode_reply, encode_reply, encode_request, parse_request};
use holdfast::state_machine::EntryPayload;
use libfuzzer_sys::fuzz_target;
use std::assert_matches;

fuzz_target!(|bytes: &[u8]| {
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
