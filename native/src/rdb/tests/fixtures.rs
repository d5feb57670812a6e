//! Files of real servers. Our own are in `test/rdb/testdata`. Files of other projects are added if they are in the
//! folder `HOLDFAST_RDB_FIXTURES`, or beside the repository.

use super::{canonical, read};
use crate::random::Rng;
use crate::rdb::payload;
use std::fs;
use std::path::{Path, PathBuf};

fn roots() -> Vec<PathBuf> {
    let native = Path::new(env!("CARGO_MANIFEST_DIR"));
    let named = std::env::var_os("HOLDFAST_RDB_FIXTURES").map(PathBuf::from);
    let foreign = named.unwrap_or_else(|| native.join("../../shared/rdb"));
    let mut roots = vec![native.join("../test/rdb/testdata")];
    roots.extend(foreign.is_dir().then_some(foreign));
    roots
}

/// Returns the files with this extension that have one of the `names`, or are in a folder with one of them.
/// Panics if there is none, because a test without files would pass.
pub fn fixtures(names: &[&str], extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for root in roots() {
        for path in names.iter().map(|name| root.join(name)) {
            if path.is_dir() {
                files_below(&path, extension, &mut found);
            } else if path.is_file() {
                found.push(path);
            }
        }
    }
    assert!(!found.is_empty(), "no fixtures in {names:?}");
    found
}

fn files_below(folder: &Path, extension: &str, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("folder is readable").flatten() {
        let path = entry.path();
        if path.is_dir() {
            files_below(&path, extension, found);
        } else if path.extension().is_some_and(|found| found == extension) {
            found.push(path);
        }
    }
}

#[test]
fn valid_files_give_their_canonical_json() {
    let mut rng = Rng::new(7);
    for expectation in fixtures(&["expected"], "json") {
        let folder = expectation
            .ancestors()
            .find(|path| path.ends_with("expected"))
            .expect("is below");
        let root = folder.parent().expect("is in a folder");
        let name = expectation.strip_prefix(folder).expect("is below");
        let bytes = fs::read(root.join(name).with_extension("rdb")).expect("file of an expectation");
        let expected = fs::read_to_string(&expectation).expect("is text");
        assert_eq!(read(&bytes).as_deref(), Ok(&expected[..]), "{}", name.display());
        let single = canonical(bytes.chunks(1));
        assert_eq!(
            single.as_deref(),
            Ok(&expected[..]),
            "{} byte by byte",
            name.display()
        );
        let size = 1 + rng.below(bytes.len());
        let pieces = canonical(bytes.chunks(size));
        assert_eq!(
            pieces.as_deref(),
            Ok(&expected[..]),
            "{} in pieces of {size}",
            name.display()
        );
    }
}

#[test]
fn broken_files_are_refused() {
    let broken = [
        "synthetic/invalid",
        "librdb/future_v19.rdb",
        "redis-7.2-assets/corrupt_ziplist.rdb",
    ];
    for path in fixtures(&broken, "rdb") {
        let bytes = fs::read(&path).expect("is readable");
        let refusal = read(&bytes).expect_err(&format!("{} was read", path.display()));
        println!("{}: {refusal}", path.file_name().unwrap_or_default().display());
        assert!(
            refusal.offset <= bytes.len() as u64,
            "{}: {refusal}",
            path.display()
        );
    }
}

#[test]
fn broken_values_are_refused() {
    for path in fixtures(&["corrupt-dumps"], "dump") {
        let payload = fs::read(&path).expect("is readable");
        let body = &payload[..payload.len() - 10];
        assert!(
            payload::restore(
                &payload::seal(body.to_vec(), 11),
                Default::default(),
                Default::default()
            )
            .is_err(),
            "{}",
            path.display()
        );
        let record = [&body[..1], &super::text(b"k"), &body[1..]].concat();
        let refusal = read(&super::file(&[&record])).expect_err(&format!("{} was read", path.display()));
        println!("{}: {refusal}", path.file_name().unwrap_or_default().display());
    }
}
