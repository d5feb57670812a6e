//! Validates a file. The reader checks its structure, and this sink detects duplicates.

use super::duplicates::Duplicates;
use super::{Failure, Tool, digest, note};
use crate::rdb::UnsupportedKeys;
use crate::rdb::event::{ChecksumState, Event, KeyHead, Sink};
use crate::rdb::format::{self, Magic};
use crate::rdb::reader::quoted;
use crate::value::Element;
use std::io;
use std::path::PathBuf;

/// A sink that detects duplicate keys and members by their fingerprints: see [`Duplicates`].
#[derive(Debug)]
pub struct Check {
    keys: Duplicates,
    members: Duplicates,
    /// Whether the current value must have no duplicate elements.
    is_unique: bool,
    offset: u64,
    counts: Counts,
    unsupported: UnsupportedKeys,
    failure: Option<io::Error>,
}

/// Statistics of a valid file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The family of servers that wrote the file.
    pub magic: Option<Magic>,
    /// Version of the format.
    pub version: u32,
    /// Number of keys.
    pub keys: u64,
    /// Number of keys outside database 0.
    pub other_databases: u64,
    /// The highest number of a database with keys.
    pub last_database: u64,
    /// Number of function libraries.
    pub functions: u64,
    /// `None` before the end of the file.
    pub checksum: Option<ChecksumState>,
}

impl Check {
    /// Creates a sink with temporary files in `folder`.
    pub fn new(folder: PathBuf) -> Self {
        Check {
            keys: Duplicates::new(folder.clone()),
            members: Duplicates::new(folder),
            is_unique: false,
            offset: 0,
            counts: Counts::default(),
            unsupported: UnsupportedKeys::default(),
            failure: None,
        }
    }

    /// Returns the statistics.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// The valid keys that a keyspace cannot store.
    pub fn unsupported(&self) -> &UnsupportedKeys {
        &self.unsupported
    }

    fn begin_key(&mut self, head: &KeyHead<'_>) -> Result<(), String> {
        self.is_unique = matches!(format::type_name(head.rdb_type), Some("set" | "zset" | "hash"));
        self.offset = head.offset;
        self.counts.other_databases += u64::from(head.db != 0);
        self.counts.last_database = self.counts.last_database.max(head.db);
        let known = self.keys.add(digest::of_key(head.db, head.key), head.offset);
        if note(known, &mut self.failure)? {
            return Err(format!("key {} occurs twice", quoted(head.key)));
        }
        Ok(())
    }

    fn member(&mut self, member: Element<'_>) -> Result<(), String> {
        if !self.is_unique {
            return Ok(());
        }
        let known = self.members.add(digest::of_element(member), self.offset);
        if note(known, &mut self.failure)? {
            return Err(format!("{} occurs twice", quoted(&member.to_cow())));
        }
        Ok(())
    }

    fn end_key(&mut self) -> Result<(), String> {
        self.counts.keys += 1;
        if !self.is_unique {
            return Ok(());
        }
        match note(self.members.finish(), &mut self.failure)? {
            Some(_) => Err("a member or field occurs twice".into()),
            None => Ok(()),
        }
    }

    fn end(&mut self, checksum: ChecksumState) -> Result<(), String> {
        self.counts.checksum = Some(checksum);
        match note(self.keys.finish(), &mut self.failure)? {
            Some(offset) => Err(format!("the key at offset {offset} is a duplicate")),
            None => Ok(()),
        }
    }
}

impl Sink for Check {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Header { magic, version } => {
                self.counts.magic = Some(magic);
                self.counts.version = version;
                Ok(())
            }
            Event::Function(_) => {
                self.counts.functions += 1;
                Ok(())
            }
            Event::Key(head) => self.begin_key(&head),
            Event::Element(member) | Event::Scored(member, _) => self.member(member),
            Event::Pair(field, _) | Event::ExpiringPair { field, .. } => self.member(field),
            Event::Unsupported { db, key, feature } => {
                self.unsupported.add(db, key, feature);
                Ok(())
            }
            Event::EndKey => self.end_key(),
            Event::End(checksum) => self.end(checksum),
            _ => Ok(()),
        }
    }
}

impl Tool for Check {
    fn failure(&mut self) -> Option<Failure> {
        self.failure.take().map(Failure::Io)
    }
}
