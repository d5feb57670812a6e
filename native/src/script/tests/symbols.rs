//! Lua takes nothing from the C library whose result could differ between platforms. See `lua/platform.h`.

use std::env::consts::{ARCH, OS};
use std::process::Command;

/// C or IEEE 754 define the results of these functions exactly, and no locale changes them.
const EXACT: &str = "ceil floor sqrt memchr memcmp memcpy memmove memset stpcpy strcat strchr strcmp strcpy strcspn \
    strlen strncat strncmp strncpy strnlen strpbrk strstr setjmp longjmp";

/// The beginnings of Lua's own names, of ours, and of those that compilers add for checks.
const PREFIXES: &str = "lua holdfast_ GLOBAL_OFFSET_TABLE assert_fail stack_chk asan_";

/// The files of libraries that scripts do not have.
const UNUSED_FILES: &str = "ldblib liolib loadlib loslib";

/// By file, what only `print`, `loadfile` and `luaL_newstate` need. Scripts cannot call them.
const UNUSED: [(&str, &str); 2] = [
    ("lbaselib", "fputc fputs fwrite stdout"),
    (
        "lauxlib",
        "errno_location fclose feof ferror fopen fprintf fread free freopen getc realloc stderr stdin strerror ungetc",
    ),
];

fn is_allowed(file: &str, symbol: &str) -> bool {
    let has = |list: &str, word: &str| list.split(' ').any(|it| it == word);
    // With `_FORTIFY_SOURCE`, `memcpy` is called `__memcpy_chk`.
    let name = symbol.trim_start_matches('_').trim_end_matches("_chk");
    has(EXACT, name)
        || has(UNUSED_FILES, file)
        || PREFIXES.split(' ').any(|prefix| name.starts_with(prefix))
        || UNUSED.iter().any(|(it, names)| *it == file && has(names, name))
}

#[test]
fn lua_calls_only_functions_with_exact_results() {
    // All platforms compile the same calls, but their tools and the names of their symbols differ.
    if (OS, ARCH) != ("linux", "x86_64") {
        return;
    }
    let output = Command::new("nm")
        .args([
            "--undefined-only",
            "--print-file-name",
            "--portability",
            "liblua5.1.a",
        ])
        .current_dir(concat!(env!("OUT_DIR"), "/lib"))
        .output()
        .expect("nm is installed together with the linker");
    let listing = String::from_utf8(output.stdout).unwrap();
    assert!(listing.contains("holdfast_lua_charge"), "{listing}");
    let refused = listing.lines().filter(|line| {
        // A line looks like `liblua5.1.a[37ba2b25-lvm.o]: memcpy U`.
        let (file, rest) = line.split_once(".o]: ").unwrap();
        !is_allowed(
            file.rsplit(['-', '[']).next().unwrap(),
            rest.split(' ').next().unwrap(),
        )
    });
    assert_eq!(refused.collect::<Vec<_>>(), [""; 0]);
}
