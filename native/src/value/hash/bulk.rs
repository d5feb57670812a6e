//! Builds whole hashes without searching a listpack for each field.

use super::fields::{self, Fields};
use super::{Encoding, HashValue, TimedPack, TimedTable};

impl HashValue {
    /// Returns a copy with the same encoding and order.
    pub fn duplicate(&self) -> Self {
        let encoding = match &self.encoding {
            Encoding::Plain(fields) => Encoding::Plain(fields.duplicate()),
            Encoding::Pack(pack) => Encoding::Pack(Box::new(TimedPack {
                fields: pack.fields.duplicate(),
                deadlines: pack.deadlines.clone(),
            })),
            Encoding::Table(table) => Encoding::Table(Box::new(TimedTable {
                permanent: fields::duplicate_table(&table.permanent),
                expiring: table.expiring.duplicate(),
            })),
        };
        HashValue { encoding, ..*self }
    }

    /// Appends a field, which must be new, to a listpack. Returns false without a change if the hash is a table, or
    /// would have to become one.
    pub fn append_packed(&mut self, field: &[u8], value: &[u8], expire_at: Option<i64>) -> bool {
        let position = self.len();
        let fits =
            position < self.limits.hash_entries && field.len().max(value.len()) <= self.limits.hash_bytes;
        let fields = match &mut self.encoding {
            Encoding::Plain(fields) => fields,
            Encoding::Pack(pack) => &mut pack.fields,
            Encoding::Table(_) => return false,
        };
        let (Fields::Packed(pack), true) = (fields, fits) else {
            return false;
        };
        pack.push_back(field);
        pack.push_back(value);
        if expire_at.is_some() {
            self.enable_expiries();
        }
        if let Encoding::Pack(pack) = &mut self.encoding {
            pack.deadlines.set(position, expire_at);
        }
        true
    }
}
