//! The stored code of scripts and functions.

use super::source::{Flags, Library, Script, Sha};
use crate::status::Status;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Maximum size of all scripts, and of all libraries.
const BYTES_MAX: usize = 32 << 20;
/// The size of a script without its code, or of a function without its texts.
const ENTRY_BYTES: usize = 256;

/// The scripts and function libraries of a shard. They are replicated state, like its keys: a log entry with
/// `EVALSHA` must find the same script on every peer, and after a snapshot.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    scripts: BTreeMap<Sha, Arc<Script>>,
    oldest_first: VecDeque<Arc<Script>>,
    script_bytes: usize,
    /// The function libraries.
    pub libraries: Libraries,
}

impl Catalog {
    /// Finds a script by its digest, in upper or lower case.
    pub fn script(&self, sha: &[u8]) -> Option<Arc<Script>> {
        let mut sha = Sha::try_from(sha).ok()?;
        sha.make_ascii_lowercase();
        self.scripts.get(&sha).cloned()
    }

    /// All scripts in the order in which they were added.
    pub fn scripts(&self) -> impl ExactSizeIterator<Item = &Arc<Script>> {
        self.oldest_first.iter()
    }

    /// Adds a script. Above the limit, it removes the oldest ones, and clients send such a script again after
    /// `NOSCRIPT`. The order is that of loading, not of use: a read uses a script on one peer only, and all
    /// peers must remove the same ones.
    pub fn add_script(&mut self, script: Arc<Script>) {
        if self.scripts.contains_key(&script.sha) {
            return;
        }
        self.script_bytes += ENTRY_BYTES + script.source.len();
        self.scripts.insert(script.sha, script.clone());
        self.oldest_first.push_back(script);
        while self.script_bytes > BYTES_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.script_bytes -= ENTRY_BYTES + oldest.source.len();
            self.scripts.remove(&oldest.sha);
        }
    }

    /// The sizes of all scripts and of all libraries.
    pub fn bytes(&self) -> (usize, usize) {
        (self.script_bytes, self.libraries.bytes)
    }

    /// Removes all scripts.
    pub fn flush_scripts(&mut self) {
        *self = Catalog {
            libraries: std::mem::take(&mut self.libraries),
            ..Catalog::default()
        };
    }
}

/// Function libraries with different names, and with different names of functions.
#[derive(Clone, Debug, Default)]
pub struct Libraries {
    by_name: BTreeMap<String, Arc<Library>>,
    /// By the name of the function in lower case.
    functions: BTreeMap<Vec<u8>, (Arc<Library>, Flags)>,
    bytes: usize,
}

impl Libraries {
    /// All libraries, sorted by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<Library>> {
        self.by_name.values()
    }

    /// Returns the library and the flags of a function.
    pub fn function(&self, name: &[u8]) -> Option<(Arc<Library>, Flags)> {
        self.functions.get(&name.to_ascii_lowercase()).cloned()
    }

    /// Adds a library. With `replace`, it may replace a library with the same name.
    ///
    /// # Errors
    /// If a name is in use, or the libraries are too large. Nothing has changed.
    pub fn add(&mut self, library: Library, replace: bool) -> Result<(), Status> {
        let old = self.by_name.get(&library.name);
        if old.is_some() && !replace {
            return Err(Status::Owned(format!(
                "ERR Library '{}' already exists",
                library.name
            )));
        }
        for function in &library.functions {
            if self
                .function(function.name.as_bytes())
                .is_some_and(|(owner, _)| owner.name != library.name)
            {
                return Err(Status::Owned(format!(
                    "ERR Function {} already exists",
                    function.name
                )));
            }
        }
        if self.bytes - old.map_or(0, |old| bytes_of(old)) + bytes_of(&library) > BYTES_MAX {
            return Err(Status::Owned(format!(
                "SCRIPT_LIMIT all libraries together would exceed {BYTES_MAX} bytes; delete unused ones"
            )));
        }
        self.remove(&library.name);
        self.bytes += bytes_of(&library);
        let library = Arc::new(library);
        for function in &library.functions {
            let name = function.name.as_bytes().to_ascii_lowercase();
            self.functions.insert(name, (library.clone(), function.flags));
        }
        self.by_name.insert(library.name.clone(), library);
        Ok(())
    }

    /// Removes a library. Returns whether it existed.
    pub fn remove(&mut self, name: &str) -> bool {
        let Some(library) = self.by_name.remove(name) else {
            return false;
        };
        self.bytes -= bytes_of(&library);
        for function in &library.functions {
            self.functions
                .remove(&function.name.as_bytes().to_ascii_lowercase());
        }
        true
    }
}

fn bytes_of(library: &Library) -> usize {
    let functions = library.functions.iter();
    let sizes = functions.map(|it| ENTRY_BYTES + it.name.len() + it.description.as_ref().map_or(0, Vec::len));
    library.script.source.len() + sizes.sum::<usize>()
}
