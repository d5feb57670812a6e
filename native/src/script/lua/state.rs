//! A Lua state, and the functions that Lua calls: the allocator, the hook, and the entry to native functions.

use super::{BOUND, Error, Lua, Native, Result, api, fail, overrides};
use crate::script::engine::Run;
use crate::script::meter::{FIRST_COLLECTION_BYTES, Limits, Meter, Stop};
use mlua_sys as ffi;
use std::alloc::{self, Layout};
use std::any::Any;
use std::cell::{Cell, RefCell};
use std::ffi::{c_int, c_void};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::ptr;
use std::rc::Rc;

/// A native function returns this to continue with the C function that is bound to it. That one must have no
/// upvalues.
pub const DELEGATE: i32 = -2;

const INSTRUCTIONS_PER_HOOK: c_int = 128;
const STEPS_PER_NATIVE_CALL: usize = 4;

/// The data of a state that its callbacks use.
pub(super) struct Context {
    pub(super) meter: Meter,
    /// The serial number of the next object.
    pub(super) serial: Cell<u32>,
    /// Whether Lua code is running. Otherwise the allocator exceeds the limits, so that Lua raises no error.
    is_in_lua: Cell<bool>,
    is_collecting: Cell<bool>,
    /// The `RefCell<Run>` of [`State::run`], or null.
    run: Cell<*const c_void>,
    /// A panic must not unwind through C. It continues when Lua has returned.
    panic: Cell<Option<Box<dyn Any + Send>>>,
}

/// A Lua state with a stopped garbage collector.
pub struct State {
    state: *mut ffi::lua_State,
    /// Not a `Box`, because Lua has a pointer to it.
    context: Rc<Context>,
}

// SAFETY: Lua has no thread-local data, and only this state refers to the context.
unsafe impl Send for State {}

impl Drop for State {
    fn drop(&mut self) {
        api!(self.lua_close());
    }
}

impl State {
    pub fn new(limits: Limits) -> std::result::Result<State, Stop> {
        let context = Rc::new(Context {
            meter: Meter::new(limits),
            serial: Cell::new(0),
            is_in_lua: Cell::new(false),
            is_collecting: Cell::new(false),
            run: Cell::new(ptr::null()),
            panic: Cell::new(None),
        });
        // SAFETY: the context lives until the state is closed.
        let state = unsafe { ffi::lua_newstate(allocate, Rc::as_ptr(&context).cast_mut().cast()) };
        if state.is_null() {
            return Err(Stop::SystemMemory);
        }
        let state = State { state, context };
        api!(state.lua_gc(ffi::LUA_GCSTOP, 0));
        Ok(state)
    }

    /// The size of the state, including garbage.
    pub fn bytes(&self) -> usize {
        self.context.meter.bytes()
    }

    /// Lowers the limit of steps for the next [`State::run`].
    pub fn limit_steps(&mut self, steps: usize) -> &mut State {
        self.context.meter.limit_steps(steps);
        self
    }

    /// Calls `work` with an empty stack and a new budget of steps. Native functions have access to `run`.
    pub fn run<T>(
        &mut self,
        run: Option<&RefCell<Run<'_>>>,
        mut work: impl FnMut(Lua<'_>) -> T,
    ) -> std::result::Result<T, Stop> {
        let mut result = None;
        let mut body: &mut dyn FnMut(Lua<'_>) = &mut |lua| result = Some(work(lua));
        self.context
            .run
            .set(run.map_or(ptr::null(), |run| ptr::from_ref(run).cast()));
        api!(self.lua_sethook(Some(hook), ffi::LUA_MASKCOUNT, INSTRUCTIONS_PER_HOOK));
        overrides::with_context(&self.context, || {
            api!(self.lua_cpcall(call_body, (&raw mut body).cast()))
        });
        api!(self.lua_settop(0));
        self.context.run.set(ptr::null());
        if let Some(panic) = self.context.panic.take() {
            resume_unwind(panic);
        }
        match self.context.meter.reset() {
            Some(stop) => Err(stop),
            None => result.ok_or(Stop::SystemMemory),
        }
    }
}

impl Lua<'_> {
    /// # Safety
    /// `state` must be a running [`State`] or one of its coroutines.
    unsafe fn of(state: *mut ffi::lua_State) -> Self {
        let mut context = ptr::null_mut();
        // SAFETY: the data of the allocator is the context.
        let context = unsafe {
            ffi::lua_getallocf(state, &raw mut context);
            &*context.cast::<Context>()
        };
        Lua { state, context }
    }

    /// Calls `access` with the data of the running script. It must not call Lua functions.
    pub fn with_run<T>(self, access: impl FnOnce(&mut Run<'_>) -> Result<T>) -> Result<T> {
        // SAFETY: the pointer is set only while `State::run` borrows its target.
        match unsafe { self.context.run.get().cast::<RefCell<Run<'_>>>().as_ref() } {
            Some(run) => access(&mut run.borrow_mut()),
            None => fail("no script is running"),
        }
    }

    /// Replaces the top value by a native function, which finds that value at [`BOUND`].
    pub fn push_closure(self, function: Native) {
        api!(self.lua_pushlightuserdata(function as *mut c_void));
        self.insert(-2);
        api!(self.lua_pushcclosure(call_native, 2));
    }

    /// Makes room in a buffer outside of Lua. Stops the script if the system has no memory.
    pub fn reserve_bytes(self, buffer: &mut Vec<u8>, bytes: usize) -> Result<()> {
        buffer.try_reserve(bytes).map_err(|_| {
            self.context.meter.stop(Stop::SystemMemory);
            Error::Stopped
        })
    }

    /// Runs a function of the C API that catches errors, and converts its status.
    pub(super) fn enter(self, protected: impl FnOnce() -> c_int) -> Result<()> {
        self.charge(1)?;
        self.context.is_in_lua.set(true);
        let status = protected();
        self.context.is_in_lua.set(false);
        self.charge(0)?;
        if status == 0 { Ok(()) } else { Err(Error::Value) }
    }

    fn catch_panic<T>(self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
            self.context.panic.set(Some(panic));
            self.context.meter.stop(Stop::Killed);
            Err(Error::Stopped)
        })
    }

    /// Moves an error to the stack. Returns the index of the argument that it is about.
    #[cold]
    fn push_error(self, error: Error) -> Option<i32> {
        if !matches!(error, Error::Value) {
            self.set_top(0);
        }
        match error {
            Error::Value => {}
            Error::Stopped => self.push_nil(),
            Error::Message(message) => {
                api!(self.luaL_where(1));
                self.push_string(message);
                api!(self.lua_concat(2));
            }
            Error::Argument(index, message) => {
                self.push_string(message);
                return Some(index);
            }
        }
        None
    }
}

unsafe extern "C-unwind" fn call_body(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: `State::run` passes a pointer to its closure.
    let (lua, body) = unsafe {
        let body = ffi::lua_touserdata(state, 1).cast::<&mut dyn FnMut(Lua<'_>)>();
        (Lua::of(state), &mut *body)
    };
    lua.pop();
    let _ = lua.catch_panic(|| {
        body(lua);
        Ok(())
    });
    0
}

unsafe extern "C-unwind" fn call_native(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: `push_closure` has stored the function in the first upvalue.
    let (lua, function) = unsafe {
        let function = ffi::lua_touserdata(state, ffi::lua_upvalueindex(1));
        (
            Lua::of(state),
            std::mem::transmute::<*mut c_void, Native>(function),
        )
    };
    lua.context.is_in_lua.set(false);
    let result = lua
        .catch_panic(|| lua.charge(STEPS_PER_NATIVE_CALL).and_then(|()| function(lua)))
        .map_err(|error| lua.push_error(error));
    lua.context.is_in_lua.set(true);
    // SAFETY: this frame has nothing left to drop, so Lua may leave it with `longjmp`.
    unsafe {
        match result {
            Ok(DELEGATE) => ffi::lua_tocfunction(state, BOUND).map_or(0, |original| original(state)),
            Ok(results) => results,
            Err(Some(index)) => ffi::luaL_argerror(state, index, ffi::lua_tostring(state, -1)),
            Err(None) => ffi::lua_error(state),
        }
    }
}

/// Counts instructions. Coroutines inherit the hook.
unsafe extern "C-unwind" fn hook(state: *mut ffi::lua_State, _: *mut ffi::lua_Debug) {
    // SAFETY: only `State::run` sets this hook.
    let lua = unsafe { Lua::of(state) };
    let meter = &lua.context.meter;
    if meter.bytes() > FIRST_COLLECTION_BYTES && !lua.context.is_collecting.replace(true) {
        api!(lua.lua_gc(ffi::LUA_GCRESTART, 0));
    }
    if lua.with_run(|run| Ok(run.is_killed())).unwrap_or(false) {
        meter.stop(Stop::Killed);
    }
    if !meter.charge(INSTRUCTIONS_PER_HOOK as usize) {
        lua.push_nil();
        // SAFETY: this frame has nothing to drop.
        unsafe { ffi::lua_error(state) }
    }
}

unsafe extern "C" fn allocate(
    context: *mut c_void,
    block: *mut c_void,
    old: usize,
    new: usize,
) -> *mut c_void {
    // SAFETY: `State::new` has passed the context.
    let Context { meter, is_in_lua, .. } = unsafe { &*context.cast::<Context>() };
    if new > old && !meter.may_grow(old, new) && is_in_lua.get() {
        return ptr::null_mut();
    }
    // SAFETY: Lua passes the size of its block, which is 0 for null. The limits keep sizes far below `isize::MAX`.
    let resized = unsafe {
        let layout = |size| Layout::from_size_align_unchecked(size, align_of::<f64>());
        match (old, new) {
            (0, 0) => ptr::null_mut(),
            (0, _) => alloc::alloc(layout(new)),
            (_, 0) => {
                alloc::dealloc(block.cast(), layout(old));
                ptr::null_mut()
            }
            _ => alloc::realloc(block.cast(), layout(old), new),
        }
    };
    if resized.is_null() && new > 0 {
        // Only this error can leave a native function with `longjmp`, which leaks its buffers.
        meter.stop(Stop::SystemMemory);
    } else {
        meter.resized(old, new);
    }
    resized.cast()
}
