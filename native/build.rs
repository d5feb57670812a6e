//! Compiles Lua, and sets up the linker for a Node-API addon when the `node` feature is on.

/// A fused multiplication would change the result of `%` on some processors. Lua lets an `int` overflow for
/// indexes near its limits, which `-fwrapv` defines. `errors.h` unwinds through Lua's frames, which needs
/// `-fexceptions`.
const LUA_FLAGS: &str =
    "-std=gnu11 -ffp-contract=off -fwrapv -fexceptions -Isrc/script/lua -DLUA_USER_H=<overrides.h>";

const HEADERS: [&str; 5] = ["overrides", "errors", "steps", "interning", "variables"];

fn compile_lua() {
    for header in HEADERS {
        println!("cargo:rerun-if-changed=src/script/lua/{header}.h");
    }
    println!("cargo:rerun-if-env-changed=CFLAGS");
    let mut flags = format!("{} {LUA_FLAGS}", std::env::var("CFLAGS").unwrap_or_default());
    // The flag of rustc instruments only Rust, so the sanitizer would miss each access that Lua makes itself.
    if std::env::var("CARGO_CFG_SANITIZE").is_ok_and(|names| names.contains("address")) {
        flags += " -fsanitize=address";
    }
    // SAFETY: the build script has no other thread.
    unsafe { std::env::set_var("CFLAGS", flags) };
    lua_src::Build::new().build(lua_src::Lua51).print_cargo_metadata();
}

fn main() {
    compile_lua();
    #[cfg(feature = "node")]
    {
        napi_build::setup();
        // A worker thread that ends may unload the addon while one of its background threads is still running.
        if std::env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux") {
            println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
        }
    }
}
