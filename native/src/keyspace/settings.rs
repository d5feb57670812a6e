//! The settings that `CONFIG SET` changes while a keyspace runs, and the options of `open()` that a store remembers
//! (rule D8). With a log both are replicated state, and exact snapshots contain them.

use super::{Classes, Db, Keyspace, MemoryLimit, Policy};
use crate::status::Status;
use crate::structure::listpack::canonical_int;
use crate::value::{Limits, LimitsRef};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Values by the names of Redis.
pub type SettingTexts = BTreeMap<&'static str, String>;

/// The options that a store has last applied, by the names of their settings. Empty until it has recorded any, and
/// afterwards it has at least [`OPTIONS_MARK`]. The caller gives a meaning to names beyond [`OPTION_DEFAULTS`].
pub type OptionTexts = BTreeMap<String, String>;

/// The first name of a request that records options. A release that remembers no options refuses it as an unknown
/// setting, and keeps running with the options of its process.
pub const OPTIONS_MARK: &[u8] = b"options";

/// The settings that have an option. They only guide a leader's decisions, so peers stay equal if they differ in them.
const OPTION_DEFAULTS: [(&str, &str); 3] = [
    ("maxmemory", "0"),
    ("maxmemory-policy", "noeviction"),
    ("notify-keyspace-events", ""),
];

/// The greatest integer that JavaScript represents exactly.
const MEMORY_BYTES_MAX: usize = (1 << 53) - 1;
const SAMPLES_MAX: usize = 64;

/// A copy of all settings.
struct Settings {
    limits: Limits,
    memory: MemoryLimit,
    events: Classes,
}

/// A setting with its syntax.
enum Field<'s> {
    Count(&'s mut usize, RangeInclusive<usize>),
    /// A number with an optional unit such as `mb`, and its maximum.
    Bytes(&'s mut usize, usize),
    ListSize(&'s mut i32),
    Policy(&'s mut Policy),
    Events(&'s mut Classes),
}

impl Settings {
    fn defaults() -> Settings {
        Settings {
            limits: Limits::DEFAULT,
            memory: MemoryLimit::NONE,
            events: Classes::default(),
        }
    }

    #[rustfmt::skip]
    fn fields(&mut self) -> Vec<(&'static str, Field<'_>)> {
        use Field::{Bytes, Count};
        let (limits, memory, max) = (&mut self.limits, &mut self.memory, Limits::MAX);
        vec![
            ("maxmemory", Bytes(&mut memory.bytes, MEMORY_BYTES_MAX)),
            ("maxmemory-policy", Field::Policy(&mut memory.policy)),
            ("maxmemory-samples", Count(&mut memory.samples, 1..=SAMPLES_MAX)),
            ("notify-keyspace-events", Field::Events(&mut self.events)),
            ("hash-max-listpack-entries", Count(&mut limits.hash_entries, 0..=max.hash_entries)),
            ("hash-max-listpack-value", Bytes(&mut limits.hash_bytes, max.hash_bytes)),
            ("set-max-intset-entries", Count(&mut limits.intset_entries, 0..=max.intset_entries)),
            ("set-max-listpack-entries", Count(&mut limits.set_entries, 0..=max.set_entries)),
            ("set-max-listpack-value", Bytes(&mut limits.set_bytes, max.set_bytes)),
            ("zset-max-listpack-entries", Count(&mut limits.zset_entries, 0..=max.zset_entries)),
            ("zset-max-listpack-value", Bytes(&mut limits.zset_bytes, max.zset_bytes)),
            ("list-max-listpack-size", Field::ListSize(&mut limits.list_size)),
            ("hll-sparse-max-bytes", Bytes(&mut limits.hll_sparse_bytes, max.hll_sparse_bytes)),
            ("stream-node-max-bytes", Bytes(&mut limits.stream_node_bytes, max.stream_node_bytes)),
            ("stream-node-max-entries", Count(&mut limits.stream_node_entries, 0..=max.stream_node_entries)),
            ("lua-time-limit", Count(&mut limits.script_ms, 0..=max.script_ms)),
            ("lua-memory-limit", Bytes(&mut limits.script_bytes, max.script_bytes)),
        ]
    }

    /// Sets the values of `pairs`, in which names and values alternate. Returns them in their canonical form.
    fn change(&mut self, pairs: &[&[u8]]) -> Result<SettingTexts, Status> {
        let (mut fields, mut changed) = (self.fields(), SettingTexts::new());
        for pair in pairs.chunks(2) {
            let found = fields.iter_mut().find(|(name, _)| name.as_bytes() == pair[0]);
            let ((name, field), text) = found.zip(pair.get(1)).ok_or(Status::Syntax)?;
            field.set(text).map_err(|reason| {
                Status::Owned(format!(
                    "ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}"
                ))
            })?;
            changed.insert(name, field.text());
        }
        Ok(changed)
    }
}

impl Field<'_> {
    fn text(&self) -> String {
        match self {
            Field::Count(number, _) | Field::Bytes(number, _) => number.to_string(),
            Field::ListSize(size) => size.to_string(),
            Field::Policy(policy) => policy.name().into(),
            Field::Events(classes) => classes.to_string(),
        }
    }

    fn set(&mut self, text: &[u8]) -> Result<(), String> {
        let integer = canonical_int(text).ok_or("argument couldn't be parsed into an integer");
        match self {
            Field::Count(count, range) => **count = within(integer?, range.clone())?,
            Field::Bytes(bytes, max) => {
                **bytes = within(bytes_of(text).ok_or("argument must be a memory value")?, 0..=*max)?
            }
            Field::ListSize(size) => **size = within(integer?, -5..=Limits::MAX.list_size)?,
            Field::Events(classes) => {
                **classes =
                    Classes::parse(text).ok_or("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")?
            }
            Field::Policy(policy) => {
                let names = Policy::ALL.map(|(name, _)| name).join(", ");
                **policy = Policy::named(&text.to_ascii_lowercase())
                    .ok_or(format!("argument(s) must be one of the following: {names}"))?;
            }
        }
        Ok(())
    }
}

fn within<T>(number: i64, range: RangeInclusive<T>) -> Result<T, String>
where
    T: TryFrom<i64> + PartialOrd + std::fmt::Display,
{
    let valid = T::try_from(number).ok().filter(|number| range.contains(number));
    valid.ok_or_else(|| {
        format!(
            "argument must be between {} and {} inclusive",
            range.start(),
            range.end()
        )
    })
}

fn bytes_of(text: &[u8]) -> Option<i64> {
    let (digits, unit) = text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count());
    let factor = match &unit.to_ascii_lowercase()[..] {
        b"" | b"b" => 1,
        b"k" => 1_000,
        b"m" => 1_000_000,
        b"g" => 1_000_000_000,
        b"kb" => 1 << 10,
        b"mb" => 1 << 20,
        b"gb" => 1 << 30,
        _ => return None,
    };
    str::from_utf8(digits)
        .ok()?
        .parse::<i64>()
        .ok()?
        .checked_mul(factor)
}

impl Keyspace {
    fn copy_settings(&self) -> Settings {
        Settings {
            limits: *self.limits(),
            memory: self.limit(),
            events: self.listeners().classes(),
        }
    }

    /// Returns all settings.
    pub fn settings(&self) -> SettingTexts {
        let mut settings = self.copy_settings();
        settings
            .fields()
            .iter()
            .map(|(name, field)| (*name, field.text()))
            .collect()
    }

    /// Returns the names of the settings whose value comes from `CONFIG SET`.
    pub fn changed_settings(&self) -> Vec<&'static str> {
        self.changed_settings.lock().keys().copied().collect()
    }

    /// Returns the options that the store has last applied.
    pub fn options(&self) -> OptionTexts {
        self.options.lock().clone()
    }
}

/// Checks the arguments of [`Db::configure`].
///
/// # Errors
/// The error of `CONFIG SET`.
pub fn check_settings(pairs: &[&[u8]]) -> Result<(), Status> {
    Settings::defaults().change(pairs).map(drop)
}

/// Checks one of the [`OptionTexts`].
///
/// # Errors
/// The error of `CONFIG SET`.
pub fn check_option(name: &[u8], value: &[u8]) -> Result<(), Status> {
    let is_setting = OPTION_DEFAULTS.iter().any(|(known, _)| known.as_bytes() == name);
    if is_setting {
        check_settings(&[name, value])
    } else {
        Ok(())
    }
}

impl Db<'_> {
    /// Changes settings. Names and values alternate in `pairs`. The command must have locked all segments.
    ///
    /// # Errors
    /// The error of `CONFIG SET`. No setting has changed.
    pub fn configure(&mut self, pairs: &[&[u8]]) -> Result<(), Status> {
        let mut settings = self.keyspace.copy_settings();
        let changed = settings.change(pairs)?;
        self.put_in_force(&settings)?;
        self.keyspace.changed_settings.lock().extend(changed);
        Ok(())
    }

    /// Adds to the remembered options. Each applies unless `CONFIG SET` has chosen another value, and a setting without
    /// an option returns to its default. Names and values alternate in `pairs`. The command must have locked all segments.
    ///
    /// # Errors
    /// The error of `CONFIG SET`. Nothing has changed.
    pub fn record_options(&mut self, pairs: &[&[u8]]) -> Result<(), Status> {
        let (pairs, []) = pairs.as_chunks::<2>() else {
            return Err(Status::Syntax);
        };
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut options = self.keyspace.options();
        options.extend(pairs.iter().map(|[name, value]| (text(name), text(value))));
        let mut settings = self.keyspace.copy_settings();
        let mut changed = self.keyspace.changed_settings.lock().clone();
        for (name, default) in OPTION_DEFAULTS {
            let option = options.get(name).map_or(default, String::as_str);
            let applied = settings.change(&[name.as_bytes(), option.as_bytes()])?;
            match changed.get(name) {
                Some(value) if applied.get(name) != Some(value) => {
                    settings.change(&[name.as_bytes(), value.as_bytes()])?;
                }
                _ => drop(changed.remove(name)),
            }
        }
        self.put_in_force(&settings)?;
        *self.keyspace.changed_settings.lock() = changed;
        *self.keyspace.options.lock() = options;
        Ok(())
    }

    /// Takes the changed settings and the options of an exact snapshot. If the snapshot has no options, because its
    /// release remembers none, those of this keyspace stay.
    ///
    /// # Errors
    /// The error of `CONFIG SET`.
    pub fn restore_settings(&mut self, changed: &[&[u8]], options: &[&[u8]]) -> Result<(), Status> {
        if !options.is_empty() {
            self.keyspace.changed_settings.lock().clear();
            self.keyspace.options.lock().clear();
            self.record_options(options)?;
        }
        self.configure(changed)
    }

    fn put_in_force(&mut self, settings: &Settings) -> Result<(), Status> {
        let keyspace = self.keyspace;
        let limits = LimitsRef::of(settings.limits);
        // Other peers may succeed, so this peer must not continue with the old limits.
        assert!(
            limits.is_some() || !keyspace.follows_log(),
            "too many different limits"
        );
        let refusal =
            Status::Text("ERR this process has used too many different values of limits; restart it");
        keyspace.limits.set(limits.ok_or(refusal)?);
        let is_new_limit = keyspace.budget.limit().bytes != settings.memory.bytes;
        keyspace.budget.set_limit(settings.memory);
        if is_new_limit {
            // Under a lower limit, segments report in smaller steps. Writes must not wait for the eviction of what shows up.
            self.locked.report(&keyspace.budget);
            keyspace.forget_ceiling();
        }
        keyspace.listeners().set_classes(settings.events);
        Ok(())
    }
}
