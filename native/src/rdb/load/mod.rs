//! Loads a file into a keyspace.
//!
//! Values go to staging tables ([`crate::keyspace::StagingTable`]). They replace the content of the target when
//! the whole file has been read and its checksum matches. A damaged file does not change the target.
//! A caller that wants to keep the content of the target uses [`Loader::for_merge`], and adds the keys itself.
//!
//! The reader only determines where values end, and the [`Loader`] passes the encoded values to a worker pool
//! ([`workers`]). The reader itself parses the values of excluded keys, because the whole file must be valid.

mod batch;
mod build;
mod long_string;
mod partition;
mod stream;
mod workers;

pub use build::{Builder, Built, Fidelity};

use super::event::{Event, KeyHead, Sink};
use super::format::Magic;
use super::scripts::origin_of;
use super::write::{EXACT_FIELD, OPTION_PREFIX, SETTING_PREFIX, VERSION_FIELD};
use super::{RdbError, UnsupportedKeys};
use crate::keyspace::{
    DATABASES, Database, Expiry, KeyReceiver, Keyspace, Scope, StagingPlan, StagingTable, Usage,
    check_option, check_settings,
};
use crate::script::{Catalog, LibraryLoader, Script};
use crate::version;
use batch::Key;
use workers::WorkerPool;

/// The minimum size of a key in the file, to limit the memory reserved for a declared number of keys.
const BYTES_PER_KEY: u64 = 16;
/// The minimum size of a partition.
const PARTITION_BYTES: u64 = if cfg!(any(test, fuzzing)) { 16 } else { 1 << 18 };

/// Limits for stored metadata. They do not apply to an exact snapshot.
const AUX_FIELDS_MAX: usize = 1024;
const AUX_BYTES_MAX: usize = 1 << 16;

/// Number of keys by result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoadStats {
    /// Keys loaded.
    pub keys: u64,
    /// Expired keys, left out.
    pub expired: u64,
    /// Empty collections, left out.
    pub empty: u64,
    /// Records of module data outside of values, left out.
    pub module_data: u64,
}

/// The state of a loader whose keys are added to those of the target.
#[derive(Debug)]
struct Merge {
    /// The sources of the function libraries, in the order of the file.
    libraries: Vec<Vec<u8>>,
    receiver: Option<KeyReceiver>,
}

/// A sink that loads keys.
#[derive(Debug)]
pub struct Loader {
    /// Keys that expire at or before this Unix millisecond are left out, except in an exact snapshot.
    now_ms: i64,
    /// Common settings of all staging tables.
    target: StagingPlan,
    magic: Magic,
    fidelity: Fidelity,
    aux: Vec<(Vec<u8>, Vec<u8>)>,
    catalog: Catalog,
    libraries: LibraryLoader,
    /// Names and values of changed settings, in turn.
    settings: Vec<Vec<u8>>,
    /// Names and values of applied options, in turn.
    options: Vec<Vec<u8>>,
    stats: LoadStats,
    /// File size, if it is known.
    bytes: Option<u64>,
    /// Number of keys according to the file.
    declared_keys: u64,
    /// Created for the first key that is loaded.
    pool: Option<WorkerPool>,
    /// Whether the current key is loaded.
    is_wanted: bool,
    unsupported: UnsupportedKeys,
    has_unknown_version: bool,
    complete: bool,
    merge: Option<Merge>,
}

impl Loader {
    /// Creates a loader.
    pub fn new(now_ms: i64) -> Self {
        Loader::for_keyspace(now_ms, &Keyspace::new())
    }

    /// Creates a loader for `target`, with its limits and its eviction policy.
    pub fn for_keyspace(now_ms: i64, target: &Keyspace) -> Self {
        Loader {
            now_ms,
            target: target.plan_staging(1, 0),
            magic: Magic::Redis,
            fidelity: Fidelity::Limits,
            aux: Vec::new(),
            catalog: Catalog::default(),
            libraries: LibraryLoader::default(),
            settings: Vec::new(),
            options: Vec::new(),
            stats: LoadStats::default(),
            bytes: None,
            declared_keys: 0,
            pool: None,
            is_wanted: false,
            unsupported: UnsupportedKeys::default(),
            has_unknown_version: false,
            complete: false,
            merge: None,
        }
    }

    /// Sets the file size. The loader then reserves memory for the declared number of keys, as far as it is
    /// plausible.
    pub fn with_file_bytes(self, bytes: u64) -> Self {
        Loader {
            bytes: Some(bytes),
            ..self
        }
    }

    /// Prepares the loader for adding keys to those of the target. It then treats an exact snapshot like any other
    /// file, and only collects the libraries.
    ///
    /// A `receiver` gets each key as soon as it is built, and so before the file is known to be valid. The loader then
    /// needs no memory for keys, and cannot find duplicates among them.
    pub fn for_merge(self, skip_unsupported: bool, receiver: Option<KeyReceiver>) -> Self {
        let libraries = Vec::new();
        Loader {
            unsupported: UnsupportedKeys::new(skip_unsupported),
            merge: Some(Merge { libraries, receiver }),
            ..self
        }
    }

    /// The sources of the function libraries. Empty without [`Loader::for_merge`].
    pub fn library_sources(&self) -> &[Vec<u8>] {
        self.merge.as_ref().map_or(&[], |merge| &merge.libraries)
    }

    /// The keys that were left out because a keyspace cannot store them.
    pub fn unsupported(&self) -> &UnsupportedKeys {
        &self.unsupported
    }

    /// Metadata in the order of the file.
    pub fn aux(&self) -> &[(Vec<u8>, Vec<u8>)] {
        &self.aux
    }

    /// Whether the file was refused because this release does not support its cluster version (rule V3).
    pub fn has_unknown_version(&self) -> bool {
        self.has_unknown_version
    }

    /// Returns the results. Call it after the end of the file.
    pub fn stats(&self) -> LoadStats {
        let counts = self.pool.as_ref().map(WorkerPool::counts).unwrap_or_default();
        LoadStats {
            keys: counts.keys,
            empty: counts.empty,
            ..self.stats
        }
    }

    /// Waits until all values are built.
    ///
    /// # Errors
    /// The first damaged value. The reader reports an incomplete file.
    pub fn finish(&mut self) -> Result<(), RdbError> {
        self.pool.as_mut().map_or(Ok(()), WorkerPool::finish)
    }

    /// Replaces the content of `target`. Returns false, and changes nothing, if the file was incomplete.
    pub fn commit(self, target: &Keyspace) -> bool {
        if self.complete {
            let [settings, options] =
                [&self.settings, &self.options].map(|pairs| Vec::from_iter(pairs.iter().map(Vec::as_slice)));
            if !settings.is_empty() || !options.is_empty() {
                target
                    .db(Scope::All)
                    .restore_settings(&settings, &options)
                    .expect("the settings were checked");
            }
            if target.follows_log() {
                let field = self
                    .aux
                    .iter()
                    .find(|(name, _)| name == super::format::UPSTREAM_FIELD);
                let position = field.map_or(&[][..], |(_, position)| position);
                target.db(Scope::All).upstream().set_position(position);
            }
            let staging_tables = match self.pool {
                Some(pool) => pool.into_staging_tables(),
                None => self.target.staging_tables(),
            };
            target.replace_with_staging(staging_tables);
            target.scripts().edit(|catalog| match self.fidelity {
                Fidelity::Exact => *catalog = self.catalog,
                _ => catalog.libraries = self.catalog.libraries,
            });
            // A replica may have taken its snapshot with the new keys and the old libraries.
            target.listeners().backlog.invalidate();
        }
        self.complete
    }

    /// Returns the staging tables, or `None` if no key was loaded. The file must be complete.
    pub fn into_staging_tables(self) -> Option<Vec<StagingTable>> {
        assert!(self.complete, "the file is incomplete");
        self.pool.map(WorkerPool::into_staging_tables)
    }

    fn aux_field(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        if key == EXACT_FIELD && self.merge.is_none() {
            self.fidelity = Fidelity::Exact;
        }
        if let (Some(origin), Fidelity::Exact) = (origin_of(key), self.fidelity) {
            let script = Script::parse(value).map_err(|status| status.text())?;
            self.catalog.add_script(script.into(), origin);
            return Ok(());
        }
        if let (Some(name), Fidelity::Exact) = (key.strip_prefix(SETTING_PREFIX.as_bytes()), self.fidelity) {
            check_settings(&[name, value]).map_err(|status| status.text())?;
            self.settings.extend([name.to_vec(), value.to_vec()]);
            return Ok(());
        }
        if let (Some(name), Fidelity::Exact) = (key.strip_prefix(OPTION_PREFIX.as_bytes()), self.fidelity) {
            check_option(name, value).map_err(|status| status.text())?;
            self.options.extend([name.to_vec(), value.to_vec()]);
            return Ok(());
        }
        if key == VERSION_FIELD && self.merge.is_none() {
            // It is written twice: a damaged version must not look like a later one.
            let text = String::from_utf8_lossy(value);
            let written = text.split_once('/').filter(|(first, second)| first == second);
            let (version, _) = written.ok_or("the cluster version is damaged")?;
            self.has_unknown_version = !version.parse().is_ok_and(version::is_supported);
            if self.has_unknown_version {
                return Err(format!(
                    "the snapshot has cluster version {}, and this release supports {} to {}; use a later release",
                    version,
                    version::OLDEST,
                    version::NEWEST
                ));
            }
        }
        let is_short = key.len() + value.len() <= AUX_BYTES_MAX;
        if self.fidelity == Fidelity::Exact || (is_short && self.aux.len() < AUX_FIELDS_MAX) {
            self.aux.push((key.to_vec(), value.to_vec()));
        }
        Ok(())
    }

    fn library(&mut self, source: &[u8]) {
        if self.unsupported.is_file_refused() {
            return;
        }
        if let Some(merge) = &mut self.merge {
            return merge.libraries.push(source.to_vec());
        }
        // The libraries of a snapshot were accepted one at a time, so a limit for all of them must not refuse it.
        if self.fidelity == Fidelity::Exact {
            self.libraries = LibraryLoader::default();
        }
        let library = self.libraries.load(source);
        let added = library.and_then(|library| self.catalog.libraries.add(library, false));
        if let Err(status) = added {
            let advice = "`holdfast rdb convert --drop-functions` removes all libraries";
            let reason = format!("a function library is refused: {} ({advice})", status.text());
            self.unsupported.refuse_file(reason);
        }
    }

    fn begin_key(&mut self, head: &KeyHead<'_>) {
        self.is_wanted = false;
        let Some(database) = database_of(head, &mut self.unsupported) else {
            return;
        };
        let is_due = head.expire_at_ms.is_some_and(|ms| ms <= self.now_ms);
        if is_due && self.fidelity != Fidelity::Exact {
            self.stats.expired += 1;
            return;
        }
        let key = Key {
            database,
            hash: self.target.hasher().hash(head.key),
            bytes: head.key.len(),
            rdb_type: head.rdb_type,
            magic: self.magic,
            fidelity: self.fidelity,
            expiry: head.expire_at_ms.map_or(Expiry::Never, Expiry::At),
            usage: usage_of(head),
            offset: head.offset,
            value_offset: 0,
        };
        self.is_wanted = true;
        if database != 0 {
            // The number is only useful for database 0.
            self.declared_keys = 0;
        }
        self.pool().begin(key, head.key);
    }

    fn pool(&mut self) -> &mut WorkerPool {
        let (target, bytes, declared_keys) = (self.target, self.bytes, self.declared_keys);
        self.pool.get_or_insert_with(|| {
            let receiver = self.merge.as_ref().and_then(|merge| merge.receiver.clone());
            // A receiver needs no room in the tables. It gets the keys from one thread, because several threads that add
            // keys to a full cache would mostly wait for each other's evictions.
            let staged_bytes = if receiver.is_some() { Some(0) } else { bytes };
            let expected_keys = staged_bytes.map_or(0, |bytes| declared_keys.min(bytes / BYTES_PER_KEY));
            let useful_partitions =
                staged_bytes.map_or(usize::MAX, |bytes| (bytes / PARTITION_BYTES) as usize);
            let partitions = useful_partitions.clamp(1, workers::partitions_max());
            WorkerPool::new(
                target.with_partitions(partitions, expected_keys as usize),
                bytes.unwrap_or(0),
                receiver,
            )
        })
    }

    fn end_key(&mut self) -> Result<(), String> {
        let Some(pool) = self.pool.as_mut().filter(|_| self.is_wanted) else {
            return Ok(());
        };
        pool.end();
        if pool.has_failed() {
            return Err("an earlier value is damaged".into());
        }
        Ok(())
    }
}

/// Returns the database of a key. If a keyspace has no such database, refuses the file and returns `None`.
pub(super) fn database_of(head: &KeyHead<'_>, unsupported: &mut UnsupportedKeys) -> Option<Database> {
    let known = Database::try_from(head.db).ok().filter(|&db| db < DATABASES);
    if known.is_none() && !unsupported.is_file_refused() {
        unsupported.refuse_file(format!(
            "database {} has keys, and only databases 0 to 15 can be loaded; move or delete these keys",
            head.db
        ));
    }
    known
}

/// Returns the last use of a key. The file contains what the eviction policy of its writer needed.
fn usage_of(head: &KeyHead<'_>) -> Option<Usage> {
    let idle = |seconds| Usage::IdleSeconds(u32::try_from(seconds).unwrap_or(u32::MAX));
    let frequency = || head.freq.map(|counter| Usage::Frequency(u32::from(counter)));
    head.idle_s.map(idle).or_else(frequency)
}

impl Sink for Loader {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Header { magic, .. } => self.magic = magic,
            Event::Aux { key, value } => self.aux_field(key, value)?,
            Event::ResizeDb { keys, .. } => self.declared_keys = self.declared_keys.max(keys),
            Event::Function(source) => self.library(source),
            Event::ModuleAux { .. } | Event::KeyMetadata => self.stats.module_data += 1,
            // By reference, because a copy of the head would stall on recent stores.
            Event::Key(ref head) => self.begin_key(head),
            Event::Unsupported { db, key, feature } if self.is_wanted => {
                self.unsupported.add(db, key, feature)
            }
            Event::EndKey => self.end_key()?,
            Event::End(_) => {
                self.finish().map_err(|error| error.reason)?;
                self.complete = true;
            }
            // Events of keys that are left out.
            _ => {}
        }
        Ok(())
    }

    fn refusal(&self) -> Option<String> {
        self.unsupported.refusal()
    }

    fn wants_unparsed(&mut self) -> bool {
        self.is_wanted
    }

    fn unparsed(&mut self, offset: u64, bytes: &[u8]) {
        if let Some(pool) = &mut self.pool {
            pool.append(offset, bytes);
        }
    }

    fn earlier_fault(&mut self) -> Option<RdbError> {
        self.finish().err()
    }
}
