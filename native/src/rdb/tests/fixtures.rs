//! RDB files for tests. Our own are in `test/rdb/testdata`. Tests of third-party dumps are ignored by default: name their
//! folder in `HOLDFAST_RDB_FIXTURES`, and run `cargo test --lib third_party -- --ignored`.

use super::{canonical, read};
use crate::random::Rng;
use crate::rdb::payload;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns our own files with this extension that have one of the `names`, or are in a folder with one of them.
pub fn fixtures(names: &[&str], extension: &str) -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../test/rdb/testdata");
    files_in(&root, names, extension)
}

/// Like [`fixtures`], for third-party dumps.
pub fn third_party(names: &[&str], extension: &str) -> Vec<PathBuf> {
    let root = std::env::var_os("HOLDFAST_RDB_FIXTURES").expect("HOLDFAST_RDB_FIXTURES is set");
    files_in(Path::new(&root), names, extension)
}

/// Panics if any name matches no file, because the test would silently check less.
fn files_in(root: &Path, names: &[&str], extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in names.iter().map(|name| root.join(name)) {
        let before = found.len();
        if path.is_dir() {
            files_below(&path, extension, &mut found);
        } else if path.is_file() {
            found.push(path.clone());
        }
        assert!(found.len() > before, "no fixtures at {}", path.display());
    }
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
    assert_canonical(fixtures(&["expected"], "json"));
}

#[test]
#[ignore = "needs HOLDFAST_RDB_FIXTURES"]
fn third_party_files_give_their_canonical_json() {
    assert_canonical(third_party(&["expected"], "json"));
}

fn assert_canonical(expectations: Vec<PathBuf>) {
    let mut rng = Rng::new(7);
    for expectation in expectations {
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
    assert_files_refused(fixtures(&["synthetic/invalid"], "rdb"));
}

#[test]
#[ignore = "needs HOLDFAST_RDB_FIXTURES"]
fn broken_third_party_files_are_refused() {
    assert_files_refused(third_party(&["librdb/future_v19.rdb"], "rdb"));
}

fn assert_files_refused(paths: Vec<PathBuf>) {
    for path in paths {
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
