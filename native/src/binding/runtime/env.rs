//! The state of the addon in a thread, and the exceptions that calls throw.

use crate::binding::runtime::failure::{Failure, Outcome};
use crate::binding::runtime::guard::release;
use crate::status::Status;
use napi_sys::{self as sys, napi_env, napi_ref, napi_value};
use std::any::Any;
use std::cell::{Cell, RefCell};
use std::ffi::{CStr, c_void};
use std::ptr;

/// JavaScript functions that build replies. Passing elements as arguments of a call is three times as fast as
/// setting them one by one.
#[derive(Clone, Copy)]
pub enum Maker {
    /// An array of the arguments.
    Array,
    /// Appends the other arguments to the first one, an array.
    Extend,
    /// An array of pairs, from a flat array.
    Pairs,
    /// A Map, from a flat array.
    Map,
    /// A Set, from an array.
    Set,
    /// A string, from a Buffer with UTF-8.
    Text,
}

/// The makers by name, in the order of [`Maker`].
const MAKERS: [&CStr; 6] = [c"array", c"extend", c"pairs", c"map", c"set", c"text"];

/// The classes and functions that the package has registered.
#[derive(Clone, Copy)]
struct Registration {
    error_class: napi_ref,
    makers: [napi_ref; MAKERS.len()],
}

/// The state of a thread.
struct Instance {
    /// The latest registration. The context of an earlier one may no longer exist.
    registration: Cell<Registration>,
    /// Whether this is the main thread, which ends only with the process.
    is_main: bool,
    /// The values of [`thread_state`], at most one of each type. None is removed before the thread ends.
    states: RefCell<Vec<Box<dyn Any>>>,
}

unsafe extern "C" fn drop_instance(_: napi_env, data: *mut c_void, _: *mut c_void) {
    // SAFETY: `data` is the box that `remember` leaked; Node calls this once.
    release(unsafe { Box::from_raw(data.cast::<Instance>()) });
}

/// Converts a status of Node-API to a result.
#[inline]
pub fn check(status: sys::napi_status) -> Result<(), Failure> {
    if status == sys::Status::napi_ok {
        Ok(())
    } else {
        Err(Failure::Pending)
    }
}

/// Creates a value with a Node-API function that writes it to its last argument.
#[inline]
pub fn make(create: impl FnOnce(*mut napi_value) -> sys::napi_status) -> Outcome {
    let mut value = ptr::null_mut();
    check(create(&mut value))?;
    Ok(value)
}

fn reference(env: napi_env, value: napi_value) -> Result<napi_ref, Failure> {
    let mut reference = ptr::null_mut();
    // SAFETY: a value of the running call.
    check(unsafe { sys::napi_create_reference(env, value, 1, &mut reference) })?;
    Ok(reference)
}

/// Checks that a value is a function.
fn check_function(env: napi_env, value: napi_value, name: &str) -> Result<(), Failure> {
    let mut kind = 0;
    // SAFETY: a value of the running call.
    check(unsafe { sys::napi_typeof(env, value, &mut kind) })?;
    if kind == sys::ValueType::napi_function {
        Ok(())
    } else {
        Err(Failure::Type(format!("{name} must be a function")))
    }
}

/// Registers the class of errors and the functions that build replies. The package calls this each time it is
/// evaluated in this thread. `is_main` must be true in the main thread.
pub fn remember(env: napi_env, class: napi_value, makers: napi_value, is_main: bool) -> Result<(), Failure> {
    check_function(env, class, "errorClass")?;
    let mut registration = Registration {
        error_class: reference(env, class)?,
        makers: [ptr::null_mut(); MAKERS.len()],
    };
    for (slot, name) in registration.makers.iter_mut().zip(MAKERS) {
        // SAFETY: a value of the running call and a C string.
        let maker = make(|out| unsafe { sys::napi_get_named_property(env, makers, name.as_ptr(), out) })?;
        check_function(env, maker, "each maker")?;
        *slot = reference(env, maker)?;
    }
    if let Some(instance) = instance(env) {
        let Registration { error_class, makers } = instance.registration.replace(registration);
        for old in makers.into_iter().chain([error_class]) {
            // SAFETY: a reference of this environment that nothing uses any more.
            check(unsafe { sys::napi_delete_reference(env, old) })?;
        }
        return Ok(());
    }
    let instance = Box::into_raw(Box::new(Instance {
        registration: Cell::new(registration),
        is_main,
        states: RefCell::default(),
    }));
    // SAFETY: the box lives until `drop_instance`.
    check(unsafe { sys::napi_set_instance_data(env, instance.cast(), Some(drop_instance), ptr::null_mut()) })
}

/// The state of this thread, `None` before the registration.
fn instance<'a>(env: napi_env) -> Option<&'a Instance> {
    let mut data = ptr::null_mut();
    // SAFETY: the instance data is null or an `Instance` that lives as long as the environment, longer than any call.
    unsafe {
        sys::napi_get_instance_data(env, &mut data);
        data.cast::<Instance>().as_ref()
    }
}

fn referenced(env: napi_env, reference: napi_ref) -> Option<napi_value> {
    let mut value = ptr::null_mut();
    // SAFETY: a strong reference of this environment.
    unsafe { sys::napi_get_reference_value(env, reference, &mut value) };
    (!value.is_null()).then_some(value)
}

/// Returns this thread's value of the type `T`, and creates it at the first call. The value is dropped when the thread
/// ends, also if a worker is terminated, so its `Drop` can release what the thread still holds.
pub fn thread_state<'a, T: Any + Default>(env: napi_env) -> Result<&'a T, Failure> {
    let mut states = instance(env).ok_or(Failure::Pending)?.states.borrow_mut();
    if !states.iter().any(|state| state.is::<T>()) {
        states.push(Box::new(T::default()));
    }
    let state = states.iter().find_map(|state| state.downcast_ref::<T>());
    let state = ptr::from_ref(state.ok_or(Failure::Pending)?);
    // SAFETY: the content of a box stays at its address, and the box lives as long as the environment.
    Ok(unsafe { &*state })
}

/// Whether the call runs on the main thread.
pub fn is_main_thread(env: napi_env) -> bool {
    instance(env).is_some_and(|instance| instance.is_main)
}

fn error_class(env: napi_env) -> Option<napi_value> {
    referenced(env, instance(env)?.registration.get().error_class)
}

/// Calls a function that builds replies.
pub fn call_maker(env: napi_env, maker: Maker, arguments: &[napi_value]) -> Outcome {
    let function = instance(env)
        .and_then(|instance| referenced(env, instance.registration.get().makers[maker as usize]));
    let Some(function) = function else {
        return Err(Failure::Type(
            "the functions that make replies are not registered".into(),
        ));
    };
    call_function(env, function, arguments)
}

/// Calls a function without `this`.
pub fn call_function(env: napi_env, function: napi_value, arguments: &[napi_value]) -> Outcome {
    // SAFETY: `env` is the running call's.
    let nothing = make(|out| unsafe { sys::napi_get_undefined(env, out) })?;
    let (start, count) = (arguments.as_ptr(), arguments.len());
    // SAFETY: a function and values of this call.
    make(|out| unsafe { sys::napi_call_function(env, nothing, function, count, start, out) })
}

/// A UTF-8 string.
pub fn text(env: napi_env, text: &str) -> Outcome {
    // SAFETY: pointer and length are those of `text`.
    make(|out| unsafe { sys::napi_create_string_utf8(env, text.as_ptr().cast(), text.len() as isize, out) })
}

/// An instance of the registered error class.
pub fn error(env: napi_env, code: &str, message: &str) -> Outcome {
    let (code, message) = (text(env, code)?, text(env, message)?);
    let arguments = [code, message];
    let Some(class) = error_class(env) else {
        // SAFETY: two values of this call.
        return make(|out| unsafe { sys::napi_create_error(env, code, message, out) });
    };
    // SAFETY: a constructor and two values of this call.
    make(|out| unsafe { sys::napi_new_instance(env, class, 2, arguments.as_ptr(), out) })
}

/// The JavaScript error for an error of a command.
pub fn refusal(env: napi_env, status: &Status) -> Outcome {
    let text = status.text();
    let code = text.split(' ').next().unwrap_or("ERR");
    error(env, code, &text)
}

/// Throws an exception. Returns the value that the callback has to return.
#[cold]
pub fn throw(env: napi_env, failure: Failure) -> napi_value {
    let message = |text: &str| std::ffi::CString::new(text.replace('\0', " ")).unwrap_or_default();
    let error = match failure {
        Failure::Refused(status) => refusal(env, &status),
        Failure::Condition(code, message) => error(env, code, message),
        Failure::Type(text) => {
            // SAFETY: a C string that outlives the call.
            unsafe { sys::napi_throw_type_error(env, ptr::null(), message(&text).as_ptr()) };
            return ptr::null_mut();
        }
        Failure::Range(text) => {
            // SAFETY: a C string that outlives the call.
            unsafe { sys::napi_throw_range_error(env, ptr::null(), message(&text).as_ptr()) };
            return ptr::null_mut();
        }
        Failure::Pending => Err(Failure::Pending),
    };
    match error {
        // SAFETY: a value of this call.
        Ok(error) => unsafe { sys::napi_throw(env, error) },
        Err(_) => throw_unless_pending(env),
    };
    ptr::null_mut()
}

fn throw_unless_pending(env: napi_env) -> sys::napi_status {
    const REASON: &CStr = c"the engine refused a value";
    let mut pending = false;
    // SAFETY: `env` is the running call's.
    unsafe {
        sys::napi_is_exception_pending(env, &mut pending);
        if pending {
            sys::Status::napi_ok
        } else {
            sys::napi_throw_error(env, ptr::null(), REASON.as_ptr())
        }
    }
}
