//! The first line of a script, and the scripts and libraries that a shard keeps.

use super::assert_fails;
use crate::script::{Catalog, Flags, Function, Libraries, Library, Mentions, Origin, Script};
use std::sync::Arc;

fn script(source: &str) -> Script {
    Script::parse(source.as_bytes()).unwrap()
}

fn library(name: &str, function: &str) -> Library {
    let function = Function {
        name: function.into(),
        description: None,
        flags: Flags::default(),
    };
    Library {
        name: name.into(),
        script: script(name),
        functions: vec![function],
    }
}

#[test]
fn the_first_line_sets_the_flags() {
    assert_eq!(script("return 1").flags, None);
    let flags = script("#!lua flags=no-cluster,no-writes\nreturn 1")
        .flags
        .unwrap();
    assert_eq!(flags.names().collect::<Vec<_>>(), ["no-writes", "no-cluster"]);
    assert!(flags.has(Flags::NO_CLUSTER) && !flags.has(Flags::ALLOW_OOM));
    assert_fails(Script::parse(b"#!js\n"), "Unexpected engine");
    assert_fails(Script::parse(b"#!lua flags=fast\n"), "Unexpected flag");
}

#[test]
fn only_whole_words_in_strings_count_as_mentions() {
    for source in [
        "redis.call('Publish', 1)",
        "redis.call(\"SPUBLISH\")",
        "redis.call([[publish]])",
    ] {
        assert!(script(source).mentions.has(Mentions::PUBLISH), "{source}");
    }
    assert_eq!(script("local info = 'published'").mentions, Mentions::default());
}

#[test]
fn the_oldest_scripts_make_room_for_new_ones() {
    let mut catalog = Catalog::default();
    let scripts: Vec<_> = (0..9)
        .map(|n| Arc::new(script(&n.to_string().repeat(4_000_000))))
        .collect();
    scripts
        .iter()
        .for_each(|script| catalog.add_script(script.clone(), Origin::Loaded));
    let bytes = catalog.bytes();
    catalog.add_script(scripts[8].clone(), Origin::Evaluated);
    assert_eq!(catalog.bytes(), bytes);
    assert!(catalog.script(&scripts[0].sha).is_none());
    assert!(catalog.script(&scripts[1].sha.to_ascii_uppercase()).is_some());
    assert!(
        catalog
            .scripts()
            .map(|(it, _)| it.sha)
            .eq(scripts[1..].iter().map(|it| it.sha))
    );
}

#[test]
fn a_flush_of_the_scripts_keeps_the_libraries() {
    let mut catalog = Catalog::default();
    catalog.add_script(Arc::new(script("return 1")), Origin::Loaded);
    catalog.libraries.add(library("a", "f"), false).unwrap();
    let (_, library_bytes) = catalog.bytes();
    catalog.flush_scripts();
    assert_eq!(catalog.bytes(), (0, library_bytes));
    assert!(catalog.libraries.function(b"F").is_some());
}

#[test]
fn a_refused_library_changes_nothing() {
    let mut libraries = Libraries::default();
    libraries.add(library("a", "f"), false).unwrap();
    libraries.add(library("b", "g"), false).unwrap();
    assert_fails(
        libraries.add(library("a", "h"), false),
        "Library 'a' already exists",
    );
    assert_fails(
        libraries.add(library("a", "G"), true),
        "Function G already exists",
    );
    let known = |libraries: &Libraries| [b"f", b"g", b"h"].map(|name| libraries.function(name).is_some());
    assert_eq!(known(&libraries), [true, true, false]);
    libraries.add(library("a", "h"), true).unwrap();
    assert_eq!(known(&libraries), [false, true, true]);
}
