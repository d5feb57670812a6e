//! Blocking access to a log, for the start of a store and for the tools that work on a stopped one.

use super::super::log::{closed, entry_id};
use super::super::runtime::guard::{Refused, finalize, guarded};
use super::entries::{LogContent, LogEntries};
use super::values::{
    LogEntryId, LogLocation, LogPosition, LogWriteOptions, NewRecord, TestDevice, on_device, or_throw,
    parse_id, parse_records, string_of,
};
use crate::disk::{self, Device, Error, Recovered, SystemDevice};
use napi::Env;
use napi_derive::napi;
use std::path::Path;

finalize!(LogFile);

/// A locked log. All methods block. [`disk::LogFile`] describes them.
#[napi(custom_finalize)]
pub struct LogFile {
    /// `None` once it is closed.
    file: Option<disk::LogFile>,
    content: Option<Recovered>,
}

/// Creates an empty log in an existing directory.
#[napi(catch_unwind)]
pub fn log_file_create(
    env: &Env,
    location: LogLocation,
    device: Option<TestDevice<'_>>,
) -> Result<(), Refused> {
    let location = location.parse()?;
    guarded(|| {
        or_throw(
            env,
            on_device(device, |device| disk::LogFile::create(device, &location)),
        )
    })
}

/// Locks and reads a log, and changes no file.
#[napi(catch_unwind)]
pub fn log_file_open(env: &Env, location: LogLocation, options: LogWriteOptions) -> Result<LogFile, Refused> {
    let (file, content) =
        guarded(|| or_throw(env, disk::LogFile::open(location.parse()?, options.parse()?)))?;
    Ok(LogFile {
        file: Some(file),
        content: Some(content),
    })
}

impl LogFile {
    fn run(
        &mut self,
        env: &Env,
        device: Option<TestDevice<'_>>,
        work: impl FnOnce(&mut disk::LogFile, &mut dyn Device) -> Result<(), Error>,
    ) -> Result<(), Refused> {
        let file = self.file.as_mut().ok_or_else(closed)?;
        guarded(|| or_throw(env, on_device(device, |device| work(file, device))))
    }
}

#[napi]
impl LogFile {
    #[napi(catch_unwind)]
    pub fn take_content(&mut self) -> Result<LogContent, Refused> {
        Ok(LogContent::recovered(
            self.content.take().ok_or_else(closed)?,
            None,
        ))
    }

    #[napi(catch_unwind)]
    pub fn last_index(&self) -> Result<f64, Refused> {
        Ok(self.file.as_ref().ok_or_else(closed)?.last_index() as f64)
    }

    #[napi(catch_unwind)]
    pub fn start(
        &mut self,
        env: &Env,
        has_snapshot: bool,
        device: Option<TestDevice<'_>>,
    ) -> Result<(), Refused> {
        self.run(env, device, |file, device| file.start(device, has_snapshot))
    }

    #[napi(catch_unwind)]
    pub fn append(
        &mut self,
        env: &Env,
        records: Vec<NewRecord>,
        device: Option<TestDevice<'_>>,
    ) -> Result<(), Refused> {
        let records = guarded(|| parse_records(records))?;
        self.run(env, device, |file, device| file.append(device, records))
    }

    #[napi(catch_unwind)]
    pub fn set_base(
        &mut self,
        env: &Env,
        at: LogEntryId,
        device: Option<TestDevice<'_>>,
    ) -> Result<(), Refused> {
        self.run(env, device, |file, device| {
            file.set_base(device, entry_id(at.index, at.term))
        })
    }

    /// The conversion turns Infinity into `Index::MAX`.
    #[napi(catch_unwind)]
    pub fn compact(&mut self, env: &Env, index: f64, device: Option<TestDevice<'_>>) -> Result<(), Refused> {
        self.run(env, device, |file, device| file.compact(device, index as u64))
    }

    #[napi(catch_unwind)]
    pub fn sync(&mut self, env: &Env, device: Option<TestDevice<'_>>) -> Result<(), Refused> {
        self.run(env, device, disk::LogFile::sync)
    }

    #[napi(catch_unwind)]
    pub fn sync_watermark(&mut self, env: &Env, device: Option<TestDevice<'_>>) -> Result<(), Refused> {
        self.run(env, device, disk::LogFile::sync_watermark)
    }

    #[napi(catch_unwind)]
    pub fn close(&mut self, env: &Env, device: Option<TestDevice<'_>>) -> Result<(), Refused> {
        let result = self
            .file
            .is_some()
            .then(|| self.run(env, device, disk::LogFile::close));
        self.abandon();
        result.unwrap_or(Ok(()))
    }

    /// Closes the files without a write or a sync.
    #[napi(catch_unwind)]
    pub fn abandon(&mut self) {
        self.file = None;
    }
}

/// Reads a log without its lock. Without `boot_id`, any of the writes after the watermark may be missing.
#[napi(catch_unwind)]
pub fn log_read(env: &Env, location: LogLocation, boot_id: Option<String>) -> Result<LogContent, Refused> {
    let (location, boot) = (location.parse()?, boot_id.as_deref().map(parse_id).transpose()?);
    guarded(|| {
        Ok(LogContent::recovered(
            or_throw(env, disk::scan_log(&location, boot))?,
            None,
        ))
    })
}

/// The content of the file `watermark` of a log.
#[napi(object, js_name = "Watermark")]
pub struct LogWatermark {
    /// The log is durable at least up to here.
    pub position: LogPosition,
    /// With `everysec`, the start of the operating system in which the log was written. After a reboot, acknowledged
    /// writes after `position` can be missing. Undefined if all acknowledged writes are durable.
    pub unsynced_boot: Option<String>,
}

#[napi(catch_unwind)]
pub fn log_watermark(env: &Env, dir: String) -> Result<LogWatermark, Refused> {
    let watermark = or_throw(env, disk::read_watermark(Path::new(&dir)))?;
    let (position, unsynced_boot) = (watermark.position.into(), watermark.unsynced_boot.map(disk::hex));
    Ok(LogWatermark {
        position,
        unsynced_boot,
    })
}

/// Writes a new watermark if the present one is damaged, and the log is intact at least up to `acknowledged`.
#[napi(catch_unwind)]
pub fn log_replace_lost_watermark(
    env: &Env,
    location: LogLocation,
    acknowledged: LogEntryId,
) -> Result<(), Refused> {
    let (location, acknowledged) = (location.parse()?, entry_id(acknowledged.index, acknowledged.term));
    guarded(|| {
        or_throw(
            env,
            disk::replace_lost_watermark(&mut SystemDevice, &location, acknowledged),
        )
    })
}

#[napi(catch_unwind)]
pub fn log_is_open(dir: String) -> bool {
    disk::is_log_open(Path::new(&dir))
}

#[napi(catch_unwind)]
pub fn log_has_records(env: &Env, dir: String) -> Result<bool, Refused> {
    or_throw(env, disk::has_records(Path::new(&dir)))
}

#[napi(object)]
pub struct LogPaths {
    pub segments: Vec<String>,
    pub watermark: Option<String>,
}

/// Returns the existing files of a log.
#[napi(catch_unwind)]
pub fn log_paths(env: &Env, dir: String) -> Result<LogPaths, Refused> {
    let (segments, watermark) = or_throw(env, disk::log_files(Path::new(&dir)))?;
    let segments = segments.iter().map(|path| string_of(path)).collect();
    Ok(LogPaths {
        segments,
        watermark: watermark.as_deref().map(string_of),
    })
}

#[napi(object, object_from_js = false)]
pub struct LogSalvage {
    pub content: LogContent,
    pub missing_bytes: f64,
}

/// Returns the intact entries that continue `snapshot`. `closed_at` is the end of the log at the last clean shutdown.
#[napi(catch_unwind)]
pub fn log_read_salvage(
    env: &Env,
    location: LogLocation,
    snapshot: LogEntryId,
    closed_at: Option<LogPosition>,
) -> Result<Option<LogSalvage>, Refused> {
    let (location, snapshot) = (location.parse()?, entry_id(snapshot.index, snapshot.term));
    guarded(|| {
        let Some(salvaged) = or_throw(
            env,
            disk::read_salvage(&location, snapshot, closed_at.map(Into::into)),
        )?
        else {
            return Ok(None);
        };
        let (content, missing_bytes) = (
            LogContent::salvaged(salvaged.content),
            salvaged.missing_bytes as f64,
        );
        Ok(Some(LogSalvage {
            content,
            missing_bytes,
        }))
    })
}

/// Replaces a log by the result of `log_read_salvage` in one durable step, and frees those entries.
#[napi(catch_unwind)]
pub fn log_write_salvage(env: &Env, location: LogLocation, salvaged: &mut LogEntries) -> Result<(), Refused> {
    guarded(|| {
        let content = salvaged.take_salvaged()?;
        or_throw(
            env,
            disk::write_salvage(&mut SystemDevice, &location.parse()?, content),
        )
    })
}
