//! The stored code of scripts and functions.

use super::source::{Flags, Library, Script, Sha};
use crate::status::Status;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum size of all scripts, and of all libraries.
const BYTES_MAX: usize = 32 << 20;
/// Loaded scripts lose their priority above this size. The rest of the cache fits the largest script, so the
/// `EVALSHA` that follows an `EVAL` works even if a client floods the cache with `SCRIPT LOAD`.
const LOADED_BYTES_MAX: usize = BYTES_MAX / 4 * 3;
/// The size of a script without its code, or of a function without its texts.
const ENTRY_BYTES: usize = 256;

/// How a script got into the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// By `EVAL`.
    Evaluated,
    /// By `SCRIPT LOAD`. Its client may be unable to send it again, so it is evicted last.
    Loaded,
}

/// A script's place in the eviction order: its origin, and the number of its last use.
type Rank = (Origin, u64);

/// The scripts and function libraries of a shard. They are replicated state, like its keys: a log entry with
/// `EVALSHA` must find the same script on every peer, and after a snapshot.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    ranks: BTreeMap<Sha, Rank>,
    scripts: BTreeMap<Rank, Arc<Script>>,
    /// Numbers the uses. Peers agree only on their order, because loading a snapshot renumbers them.
    uses: u64,
    /// The size of the scripts of each [`Origin`].
    script_bytes: [usize; 2],
    /// The function libraries.
    pub libraries: Libraries,
}

impl Catalog {
    /// Finds a script by its digest, in upper or lower case.
    pub fn script(&self, sha: &[u8]) -> Option<Arc<Script>> {
        self.scripts.get(self.ranks.get(&normalized(sha)?)?).cloned()
    }

    /// All scripts in eviction order. Adding them to an empty catalog restores that order.
    pub fn scripts(&self) -> impl ExactSizeIterator<Item = (&Arc<Script>, Origin)> {
        self.scripts.iter().map(|(&(origin, _), script)| (script, origin))
    }

    /// Finds a script, and makes it the most recently used one. A loaded script stays loaded.
    pub fn use_script(&mut self, sha: &[u8], origin: Origin) -> Option<Arc<Script>> {
        let rank = self.ranks.get_mut(&normalized(sha)?)?;
        let script = self.scripts.remove(rank)?;
        self.script_bytes[rank.0 as usize] -= cached_bytes(&script);
        self.uses += 1;
        *rank = (rank.0.max(origin), self.uses);
        self.script_bytes[rank.0 as usize] += cached_bytes(&script);
        self.scripts.insert(*rank, script.clone());
        Some(script)
    }

    /// Adds a script. Above the limit, it evicts the least recently used ones, and clients send such a script again
    /// after `NOSCRIPT`.
    pub fn add_script(&mut self, script: Arc<Script>, origin: Origin) {
        if self.use_script(&script.sha, origin).is_some() {
            return;
        }
        self.uses += 1;
        self.script_bytes[origin as usize] += cached_bytes(&script);
        self.ranks.insert(script.sha, (origin, self.uses));
        self.scripts.insert((origin, self.uses), script);
        while self.bytes().0 > BYTES_MAX {
            self.evict();
        }
    }

    fn evict(&mut self) {
        let origin = match self.script_bytes[Origin::Loaded as usize] > LOADED_BYTES_MAX {
            true => Origin::Loaded,
            false => Origin::Evaluated,
        };
        let oldest = self.scripts.range((origin, 0)..).next();
        let (&rank, script) = oldest.expect("this origin exceeds its share");
        self.script_bytes[origin as usize] -= cached_bytes(script);
        self.ranks.remove(&script.sha);
        self.scripts.remove(&rank);
    }

    /// The sizes of all scripts and of all libraries.
    pub fn bytes(&self) -> (usize, usize) {
        (self.script_bytes.iter().sum(), self.libraries.bytes)
    }

    /// Removes all scripts.
    pub fn flush_scripts(&mut self) {
        *self = Catalog {
            libraries: std::mem::take(&mut self.libraries),
            ..Catalog::default()
        };
    }
}

fn normalized(sha: &[u8]) -> Option<Sha> {
    let mut sha = Sha::try_from(sha).ok()?;
    sha.make_ascii_lowercase();
    Some(sha)
}

fn cached_bytes(script: &Script) -> usize {
    ENTRY_BYTES + script.source.len()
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
