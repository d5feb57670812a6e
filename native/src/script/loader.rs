//! Loads function libraries: runs their top level to learn which functions they register.

use super::engine::{Run, push_compiled, register_functions, sandbox, text_of};
use super::meter::Limits;
use super::source::Library;
use crate::status::Status;
use std::cell::RefCell;

/// The steps for creating and closing a Lua state.
const STEPS_PER_STATE: usize = Limits::SCRIPT.steps / 20_000;

/// Loads the libraries of one command or one file.
///
/// A small payload of `FUNCTION RESTORE` can have thousands of libraries that each stay just below their own
/// limit. So all libraries of a loader together have the steps of one script. Each one runs in a new Lua state,
/// because only there all peers count the same number of steps.
#[derive(Debug, Default)]
pub struct LibraryLoader {
    steps: usize,
}

impl LibraryLoader {
    /// Compiles a library and runs its top level.
    ///
    /// # Errors
    /// If the code is invalid, fails or registers nothing, or if it or the earlier libraries need too many steps.
    pub fn load(&mut self, source: &[u8]) -> Result<Library, Status> {
        if self.steps > Limits::SCRIPT.steps {
            return Err(Status::Owned(format!(
                "SCRIPT_LIMIT loading the libraries needs more than {} steps; load them one at a time",
                Limits::SCRIPT.steps
            )));
        }
        let library = Library::parse(source)?;
        // A stop can unwind out of the closure before it has read the steps. Such a library counts with its
        // whole limit.
        let mut steps = Limits::LIBRARY.steps;
        let result = sandbox(Limits::LIBRARY)?.run(Some(&RefCell::new(Run::default())), |lua| {
            let functions = push_compiled(lua, &library.script, true).and_then(|()| {
                register_functions(lua).map_err(|error| {
                    Status::Owned(format!(
                        "ERR Error registering functions: {}",
                        text_of(lua, error)
                    ))
                })
            });
            steps = lua.steps();
            functions
        });
        self.steps += STEPS_PER_STATE + steps.min(Limits::LIBRARY.steps);
        let functions = result.map_err(|stop| stop.status(Limits::LIBRARY))??;
        if functions.is_empty() {
            return Err(Status::Text("ERR No functions registered"));
        }
        Ok(Library { functions, ..library })
    }
}
