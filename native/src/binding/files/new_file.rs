//! Files that get their final names when they are complete, for writers in JavaScript.
//!
//! System errors are returned as values: the exception of a failed task has only a text, not the error
//! number.

use crate::binding::runtime::guard::{caught, finalize, release};
use crate::platform::{self, errno_of};
use crate::rdb::write::NewFile;
use napi::bindgen_prelude::{AsyncTask, Either3, Env, Task};
use napi_derive::napi;
use std::io;
use std::path::Path;

finalize!(RdbNewFile);

/// The result, or the negative number of a system error, or the reason without a number.
type Answer<T> = Either3<T, i32, String>;

fn answer<T>(outcome: io::Result<T>) -> Answer<T> {
    match outcome {
        Ok(value) => Either3::A(value),
        Err(error) => match error.raw_os_error() {
            Some(_) => Either3::B(errno_of(&error)),
            None => Either3::C(error.to_string()),
        },
    }
}

/// Runs `work` on a thread of Node.js, where a panic would end the process.
fn run<T>(work: impl FnOnce() -> io::Result<T>) -> napi::Result<io::Result<T>> {
    Ok(caught(work).unwrap_or_else(|_| Err(io::Error::other("internal error in the addon of holdfast"))))
}

/// A file with a temporary name. It is deleted by `remove`, or when its thread ends, unless it has got its
/// final name.
#[napi(custom_finalize)]
pub struct RdbNewFile {
    /// `None` after `takePlace` or `remove`.
    file: Option<NewFile>,
    temporary: String,
}

#[napi]
impl RdbNewFile {
    /// The temporary path.
    #[napi(getter, catch_unwind)]
    pub fn temporary(&self) -> String {
        self.temporary.clone()
    }

    /// Syncs the file and renames it to its final path.
    #[napi(catch_unwind, ts_return_type = "Promise<undefined | number | string>")]
    pub fn take_place(&mut self) -> AsyncTask<TakingPlace> {
        AsyncTask::new(TakingPlace(self.file.take()))
    }

    /// Deletes the file, unless it has its final name.
    #[napi(catch_unwind, ts_return_type = "Promise<void>")]
    pub fn remove(&mut self) -> AsyncTask<Removal> {
        AsyncTask::new(Removal(self.file.take()))
    }
}

/// See [`NewFile::create`].
pub struct Creation(String);

impl Task for Creation {
    type Output = io::Result<NewFile>;
    type JsValue = Answer<RdbNewFile>;

    fn compute(&mut self) -> napi::Result<Self::Output> {
        run(|| NewFile::create(Path::new(&self.0)))
    }

    fn resolve(&mut self, _: Env, created: Self::Output) -> napi::Result<Self::JsValue> {
        Ok(answer(created.map(|file| RdbNewFile {
            temporary: file.temporary().to_string_lossy().into_owned(),
            file: Some(file),
        })))
    }
}

/// See [`NewFile::commit`].
pub struct TakingPlace(Option<NewFile>);

impl Task for TakingPlace {
    type Output = io::Result<()>;
    type JsValue = Answer<()>;

    fn compute(&mut self) -> napi::Result<Self::Output> {
        let Some(new) = self.0.take() else {
            return Ok(Ok(()));
        };
        run(|| {
            platform::sync_all(new.file())?;
            new.commit()
        })
    }

    fn resolve(&mut self, _: Env, taken: Self::Output) -> napi::Result<Self::JsValue> {
        Ok(answer(taken))
    }
}

/// Deletes the file on another thread, because freeing its blocks may take long.
pub struct Removal(Option<NewFile>);

impl Task for Removal {
    type Output = ();
    type JsValue = ();

    fn compute(&mut self) -> napi::Result<()> {
        let file = self.0.take();
        release(file);
        Ok(())
    }

    fn resolve(&mut self, _: Env, (): ()) -> napi::Result<()> {
        Ok(())
    }
}

/// On Windows, lets only this user, the system and administrators open a file or directory. The files in a directory
/// inherit that. Other systems have modes, so it does nothing there. Returns 0 or a negative `errno`, `EPERM` if `path`
/// belongs to another user.
#[napi(catch_unwind)]
pub fn make_private(path: String) -> i32 {
    platform::make_private(Path::new(&path)).map_or_else(|error| errno_of(&error), |()| 0)
}

/// Creates an empty file that is private from the start. Returns 0 or a negative `errno`, `EEXIST` if `path` exists.
#[napi(catch_unwind)]
pub fn create_private(path: String) -> i32 {
    platform::create_private(Path::new(&path)).map_or_else(|error| errno_of(&error), |_| 0)
}

/// Creates a file with a temporary name in the folder of `path`.
#[napi(catch_unwind, ts_return_type = "Promise<RdbNewFile | number | string>")]
pub fn new_file(path: String) -> AsyncTask<Creation> {
    AsyncTask::new(Creation(path))
}
