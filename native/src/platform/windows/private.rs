//! Files that other users of the machine must not read, because they contain the keys.
//!
//! Windows has no modes. A new file inherits the access control list of its folder, and outside of a user's profile
//! that list usually lets all users read. The functions here replace the list.

use super::{check, wide};
use std::ffi::c_void;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::windows::fs::OpenOptionsExt;
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::path::Path;
use std::{ptr, slice};
use windows_sys::Win32::Foundation::{
    ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED, ERROR_SUCCESS, GENERIC_WRITE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidW, ConvertStringSecurityDescriptorToSecurityDescriptorW, SDDL_REVISION_1,
    SE_FILE_OBJECT, SetSecurityInfo,
};
use windows_sys::Win32::Security::{
    DACL_SECURITY_INFORMATION, GetSecurityDescriptorDacl, GetTokenInformation,
    PROTECTED_DACL_SECURITY_INFORMATION, TOKEN_QUERY, TOKEN_USER, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{FILE_FLAG_BACKUP_SEMANTICS, READ_CONTROL, WRITE_DAC};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

/// Creates a file for writing that only this user, the system and administrators can open. Fails if `path` exists.
pub fn create_private(path: &Path) -> io::Result<File> {
    // Windows checks the list only when a file is opened. So the file is not shared until it has its list, or another
    // user could open it first and read it later. That mode cannot be changed, so the file is opened a second time.
    let unshared = File::options()
        .write(true)
        .access_mode(GENERIC_WRITE | READ_CONTROL | WRITE_DAC)
        .share_mode(0)
        .create_new(true)
        .open(path)?;
    let restricted = restrict(&unshared);
    drop(unshared);
    match restricted.and_then(|()| File::options().write(true).open(path)) {
        Ok(file) => Ok(file),
        // Another writer has removed the file as an abandoned one. With this error, the caller tries another name.
        Err(error) if error.kind() == ErrorKind::NotFound => Err(ErrorKind::AlreadyExists.into()),
        Err(error) => {
            drop(fs::remove_file(path));
            Err(error)
        }
    }
}

/// Lets only this user, the system and administrators open a file or folder. The files in a folder inherit that.
pub fn make_private(path: &Path) -> io::Result<()> {
    let file = File::options()
        .access_mode(READ_CONTROL | WRITE_DAC)
        // Without this flag, a folder cannot be opened.
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path)?;
    restrict(&file)
}

/// Does nothing, so a file that replaces another one stays private.
pub fn copy_owner_and_mode(_old: &Metadata, _new: &Path) {}

/// Memory that Windows has allocated for a result.
struct Local(*mut c_void);

impl Drop for Local {
    fn drop(&mut self) {
        // SAFETY: the pointer is null, or from a function whose result needs `LocalFree`.
        unsafe { LocalFree(self.0) };
    }
}

/// Replaces the access control list of `file`. Succeeds on a file system without such lists, such as FAT.
fn restrict(file: &File) -> io::Result<()> {
    // Each entry allows (A) full access (FA), and files (OI) and folders (CI) inherit it.
    let entries = [&current_user()?, "SY", "BA"].map(|account| format!("(A;OICI;FA;;;{account})"));
    let text = wide(&format!("D:{}", entries.concat()));
    let mut descriptor = Local(ptr::null_mut());
    let (mut list, mut is_present, mut is_default) = (ptr::null_mut(), 0, 0);
    // SAFETY: `text` ends with a zero. `list` points into `descriptor`, which outlives the calls.
    let code = unsafe {
        check(ConvertStringSecurityDescriptorToSecurityDescriptorW(
            text.as_ptr(),
            SDDL_REVISION_1,
            &mut descriptor.0,
            ptr::null_mut(),
        ))?;
        check(GetSecurityDescriptorDacl(
            descriptor.0,
            &mut is_present,
            &mut list,
            &mut is_default,
        ))?;
        // A protected list inherits nothing from the folder.
        let parts = DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION;
        let same = ptr::null_mut();
        SetSecurityInfo(
            file.as_raw_handle(),
            SE_FILE_OBJECT,
            parts,
            same,
            same,
            list,
            ptr::null(),
        )
    };
    match code {
        ERROR_SUCCESS | ERROR_NOT_SUPPORTED | ERROR_INVALID_FUNCTION => Ok(()),
        _ => Err(io::Error::from_raw_os_error(code as i32)),
    }
}

/// Returns the security identifier of the user of this process, such as `S-1-5-21-1-2-3-1001`. The owner of a file
/// cannot stand in for it: the files of an elevated process belong to the group of administrators.
fn current_user() -> io::Result<String> {
    let mut token = ptr::null_mut();
    // Room for a `TOKEN_USER` and the identifier behind it, which has at most 68 bytes.
    let mut user = [0usize; 16];
    let (capacity, mut length) = (size_of_val(&user) as u32, 0);
    let mut text = ptr::null_mut();
    // SAFETY: each call gets valid pointers, and its result is only read after a success. `text` ends with a zero.
    unsafe {
        check(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &mut token))?;
        let _token = OwnedHandle::from_raw_handle(token);
        check(GetTokenInformation(
            token,
            TokenUser,
            user.as_mut_ptr().cast(),
            capacity,
            &mut length,
        ))?;
        check(ConvertSidToStringSidW(
            (*user.as_ptr().cast::<TOKEN_USER>()).User.Sid,
            &mut text,
        ))?;
        let _text = Local(text.cast());
        let letters = (0..).take_while(|&at| *text.add(at) != 0).count();
        Ok(String::from_utf16_lossy(slice::from_raw_parts(text, letters)))
    }
}
