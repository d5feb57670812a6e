"""syscall-filter.py FILTER PROGRAM...: runs a program under systemd's `SystemCallFilter`, which kills it for a forbidden call.

FILTER lists the allowed groups, and the forbidden ones with a leading `~`. A suffix such as `:EPERM` makes
forbidden calls fail instead. libseccomp is installed with systemd.
"""
import ctypes
import errno
import os
import subprocess
import sys

ALLOW, FAIL, KILL_PROCESS = 0x7FFF0000, 0x00050000, 0x80000000


def calls_in(names):
    groups = [name for name in names if name.startswith("@")]
    if not groups:
        return set(names)
    lines = subprocess.check_output(["systemd-analyze", "syscall-filter", *groups], text=True).splitlines()
    members = [line.strip() for line in lines if line.startswith(" ") and "#" not in line]
    return set(names).difference(groups) | calls_in(members)


rules, _, error = sys.argv[1].partition(":")
words = rules.split()
deny = FAIL | getattr(errno, error) if error else KILL_PROCESS
allowed = calls_in([word for word in words if not word.startswith("~")])
forbidden = calls_in([word[1:] for word in words if word.startswith("~")])
default, action, calls = (deny, ALLOW, allowed - forbidden) if allowed else (ALLOW, deny, forbidden)

seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
context = ctypes.c_void_p(seccomp.seccomp_init(default))
for call in calls:
    number = seccomp.seccomp_syscall_resolve_name(call.encode())
    # Calls of other architectures have negative numbers.
    assert number < 0 or seccomp.seccomp_rule_add(context, action, number, 0) == 0
assert seccomp.seccomp_load(context) == 0
os.execvp(sys.argv[2], sys.argv[2:])
