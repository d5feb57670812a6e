//! Files that other users of the machine must not read, because they contain the keys.
//!
//! Windows has no modes. A new file inherits the access control list of its folder, and outside of a user's profile
//! that list usually lets all users read. The functions here replace the list.

use super::{check, wide};
use std::ffi::c_void;
use std::fs::{File, Metadata};
use std::os::windows::ffi::OsStrExt;
use std::os::windows::io::{FromRawHandle, OwnedHandle};
use std::path::{self, Component, Path, Prefix};
use std::{io, ptr, slice};
use windows_sys::Win32::Foundation::{
    ERROR_ACCESS_DENIED, ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED, ERROR_SUCCESS, GENERIC_WRITE,
    INVALID_HANDLE_VALUE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidW, ConvertStringSecurityDescriptorToSecurityDescriptorW, GetNamedSecurityInfoW,
    SDDL_REVISION_1, SE_FILE_OBJECT, SetNamedSecurityInfoW,
};
use windows_sys::Win32::Security::{
    DACL_SECURITY_INFORMATION, GetSecurityDescriptorDacl, GetTokenInformation, OWNER_SECURITY_INFORMATION,
    PROTECTED_DACL_SECURITY_INFORMATION, PSID, SECURITY_ATTRIBUTES, SetFileSecurityW, TOKEN_QUERY,
    TOKEN_USER, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateFileW, FILE_ATTRIBUTE_NORMAL, FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

/// The system, administrators, and "Everyone". FAT reports the last one for all files, and on other file systems an
/// ordinary user cannot give a file to it.
const TRUSTED_OWNERS: [&str; 3] = ["S-1-5-18", "S-1-5-32-544", "S-1-1-0"];

/// Creates a file for writing that only this user, the system and administrators can open. Fails if `path` exists.
pub fn create_private(path: &Path) -> io::Result<File> {
    // Windows checks the list only when a file is opened. So the file needs its list from the start, or another user
    // could open it first and read it later. The standard library cannot create a file with a list.
    let (path, descriptor) = (wide_path(path)?, private_descriptor()?);
    let attributes = SECURITY_ATTRIBUTES {
        nLength: size_of::<SECURITY_ATTRIBUTES>() as u32,
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    };
    let sharing = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
    // SAFETY: `path` ends with a zero, and `descriptor` outlives the call. A valid handle has no other owner.
    unsafe {
        let (flags, template) = (FILE_ATTRIBUTE_NORMAL, ptr::null_mut());
        let handle = CreateFileW(
            path.as_ptr(),
            GENERIC_WRITE,
            sharing,
            &attributes,
            CREATE_NEW,
            flags,
            template,
        );
        if handle == INVALID_HANDLE_VALUE {
            return Err(io::Error::last_os_error());
        }
        Ok(File::from_raw_handle(handle))
    }
}

/// Lets only this user, the system and administrators open a file or folder. The files in a folder inherit that.
///
/// Like a mode on Unix, this has no effect where the file system decides by itself: on FAT, which has no lists, and on a
/// network share that lets the user write but not change permissions.
///
/// # Errors
/// `ERROR_ACCESS_DENIED` if `path` belongs to another user, because an owner can always change the list again.
pub fn make_private(path: &Path) -> io::Result<()> {
    let path = wide_path(path)?;
    replace_list(&path)?;
    match owner_of(&path)? {
        Some(owner) if !TRUSTED_OWNERS.contains(&owner.as_str()) && owner != current_user()? => {
            Err(io::Error::from_raw_os_error(ERROR_ACCESS_DENIED as i32))
        }
        _ => Ok(()),
    }
}

/// Gives the file or folder at `path`, a result of [`wide_path`], the list of [`private_descriptor`].
fn replace_list(path: &[u16]) -> io::Result<()> {
    let descriptor = private_descriptor()?;
    let (mut list, mut is_present, mut is_default) = (ptr::null_mut(), 0, 0);
    let parts = DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION;
    // SAFETY: `path` ends with a zero. `list` points into `descriptor`, which outlives the calls.
    let code = unsafe {
        check(GetSecurityDescriptorDacl(
            descriptor.0,
            &mut is_present,
            &mut list,
            &mut is_default,
        ))?;
        let same = ptr::null_mut();
        SetNamedSecurityInfoW(
            path.as_ptr(),
            SE_FILE_OBJECT,
            parts,
            same,
            same,
            list,
            ptr::null(),
        )
    };
    match code {
        ERROR_SUCCESS | ERROR_NOT_SUPPORTED | ERROR_INVALID_FUNCTION | ERROR_ACCESS_DENIED => Ok(()),
        _ => Err(io::Error::from_raw_os_error(code as i32)),
    }
}

/// Returns the security identifier of the owner of `path`, a result of [`wide_path`]. Some file systems have no owners.
fn owner_of(path: &[u16]) -> io::Result<Option<String>> {
    let (mut owner, mut descriptor) = (ptr::null_mut(), Local(ptr::null_mut()));
    let (no_group, no_list) = (ptr::null_mut(), ptr::null_mut());
    // SAFETY: `path` ends with a zero. `owner` points into `descriptor`, and is only used after a success.
    unsafe {
        let code = GetNamedSecurityInfoW(
            path.as_ptr(),
            SE_FILE_OBJECT,
            OWNER_SECURITY_INFORMATION,
            &mut owner,
            no_group,
            no_list,
            no_list,
            &mut descriptor.0,
        );
        match code {
            ERROR_SUCCESS if !owner.is_null() => identifier_text(owner).map(Some),
            ERROR_SUCCESS | ERROR_NOT_SUPPORTED | ERROR_INVALID_FUNCTION => Ok(None),
            _ => Err(io::Error::from_raw_os_error(code as i32)),
        }
    }
}

/// Copies the access control list of the file at `old`. Ignores errors, because some file systems have no lists.
pub fn copy_permissions(old: &Path, _: &Metadata, new: &Path) {
    let (Ok(old), Ok(new)) = (wide_path(old), wide_path(new)) else {
        return;
    };
    let (mut descriptor, parts) = (Local(ptr::null_mut()), DACL_SECURITY_INFORMATION);
    let (no_account, no_list) = (ptr::null_mut(), ptr::null_mut());
    // SAFETY: both paths end with a zero, and `descriptor` is only used after a success.
    unsafe {
        let code = GetNamedSecurityInfoW(
            old.as_ptr(),
            SE_FILE_OBJECT,
            parts,
            no_account,
            no_account,
            no_list,
            no_list,
            &mut descriptor.0,
        );
        if code == ERROR_SUCCESS {
            SetFileSecurityW(new.as_ptr(), parts, descriptor.0);
        }
    }
}

/// Returns `path` as a string for Windows, in the form that may have more than 260 characters.
fn wide_path(path: &Path) -> io::Result<Vec<u16>> {
    let path = path::absolute(path)?;
    let (start, skipped) = match path.components().next() {
        Some(Component::Prefix(prefix)) => match prefix.kind() {
            Prefix::Disk(_) => (r"\\?\", 0),
            // `\\server\share` becomes `\\?\UNC\server\share`.
            Prefix::UNC(..) => (r"\\?\UNC", 1),
            _ => ("", 0),
        },
        _ => ("", 0),
    };
    let rest = path.as_os_str().encode_wide().skip(skipped);
    Ok(start.encode_utf16().chain(rest).chain([0]).collect())
}

/// Memory that Windows has allocated for a result.
struct Local(*mut c_void);

impl Drop for Local {
    fn drop(&mut self) {
        // SAFETY: the pointer is null, or from a function whose result needs `LocalFree`.
        unsafe { LocalFree(self.0) };
    }
}

/// Returns a security descriptor with a list for this user, the owner (OW), the system (SY) and administrators (BA).
/// The owner is listed because a file server can know the user under another identifier.
fn private_descriptor() -> io::Result<Local> {
    // Each entry allows (A) full access (FA), and files (OI) and folders (CI) inherit it.
    let entries = [&current_user()?, "OW", "SY", "BA"].map(|account| format!("(A;OICI;FA;;;{account})"));
    // A protected list (P) inherits nothing from the folder.
    let text = wide(&format!("D:P{}", entries.concat()));
    let mut descriptor = Local(ptr::null_mut());
    // SAFETY: `text` ends with a zero.
    check(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorW(
            text.as_ptr(),
            SDDL_REVISION_1,
            &mut descriptor.0,
            ptr::null_mut(),
        )
    })?;
    Ok(descriptor)
}

/// Returns the security identifier of the user of this process, such as `S-1-5-21-1-2-3-1001`. The owner of a file
/// cannot stand in for it: the files of an elevated process belong to the group of administrators.
fn current_user() -> io::Result<String> {
    let mut token = ptr::null_mut();
    // Room for a `TOKEN_USER` and the identifier behind it, which has at most 68 bytes.
    let mut user = [0usize; 16];
    let (capacity, mut length) = (size_of_val(&user) as u32, 0);
    // SAFETY: each call gets valid pointers, and its result is only read after a success.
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
        identifier_text((*user.as_ptr().cast::<TOKEN_USER>()).User.Sid)
    }
}

/// Returns a security identifier in the form `S-1-5-18`.
///
/// # Safety
/// `identifier` must point to a valid security identifier.
unsafe fn identifier_text(identifier: PSID) -> io::Result<String> {
    let mut text = ptr::null_mut();
    // SAFETY: the caller guarantees `identifier`. `text` is only read after a success, and ends with a zero.
    unsafe {
        check(ConvertSidToStringSidW(identifier, &mut text))?;
        let _text = Local(text.cast());
        let letters = (0..).take_while(|&at| *text.add(at) != 0).count();
        Ok(String::from_utf16_lossy(slice::from_raw_parts(text, letters)))
    }
}
