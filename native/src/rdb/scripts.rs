//! Scripts and function libraries in RDB files, and the payload of `FUNCTION DUMP`.

use super::cursor::Cursor;
use super::write::{DEFAULT_VERSION, EncodeOptions, Encoder};
use super::{format, payload};
use crate::script::{Catalog, Libraries, Origin};
use crate::status::Status;

/// Returns the name of the metadata field with the code of a script. Redis 6 also uses `lua`.
fn field_of(origin: Origin) -> &'static [u8] {
    match origin {
        Origin::Evaluated => b"holdfast-eval",
        Origin::Loaded => b"lua",
    }
}

/// Returns the origin of the script in a metadata field, or `None` for any other field.
pub(super) fn origin_of(field: &[u8]) -> Option<Origin> {
    [Origin::Evaluated, Origin::Loaded]
        .into_iter()
        .find(|&origin| field_of(origin) == field)
}

/// Encodes the libraries if the version has a form for them. Only exact snapshots contain scripts, because the
/// log after them may use `EVALSHA`.
pub(super) fn encode_catalog(encoder: &mut Encoder, catalog: &Catalog, options: EncodeOptions) {
    for (script, origin) in catalog.scripts().filter(|_| options.exact) {
        encoder.out.push(format::AUX);
        encoder.text(field_of(origin));
        encoder.text(&script.source);
    }
    if options.version >= format::OLDEST_FUNCTION_VERSION {
        encode_libraries(encoder, &catalog.libraries);
    }
}

fn encode_libraries(encoder: &mut Encoder, libraries: &Libraries) {
    for library in libraries.iter() {
        encoder.out.push(format::FUNCTION);
        encoder.text(&library.script.source);
    }
}

/// Returns the payload of `FUNCTION DUMP`.
pub fn dump_libraries(libraries: &Libraries) -> Vec<u8> {
    let mut encoder = Encoder::new(EncodeOptions {
        version: DEFAULT_VERSION,
        exact: false,
        compress: true,
    });
    encode_libraries(&mut encoder, libraries);
    payload::seal(encoder.out, DEFAULT_VERSION as u16)
}

/// Returns the code of each library in a payload.
///
/// # Errors
/// If the payload is damaged.
pub fn parse_libraries(payload: &[u8]) -> Result<Vec<Vec<u8>>, Status> {
    let (body, _) = payload::unseal(payload)
        .map_err(|_| Status::Text("ERR DUMP payload version or checksum are wrong"))?;
    let (mut cursor, mut sources) = (Cursor::new(body, 0), Vec::new());
    while cursor.left() > 0 {
        match (cursor.u8(), cursor.bytes()) {
            (Ok(format::FUNCTION), Ok(source)) => sources.push(source.into_owned()),
            _ => return Err(Status::Text("ERR given type is not a function")),
        }
    }
    Ok(sources)
}
