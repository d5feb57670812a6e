//! The contact with Node-API that all exports share: the state of a thread, arguments, results and panics.

pub(super) mod argument;
pub(super) mod env;
pub(super) mod failure;
pub(super) mod guard;
pub(super) mod js;
