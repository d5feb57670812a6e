// A library for LD_PRELOAD that imitates a gVisor sandbox: the process sees no lock of others, and has the boot id in BOOT_ID.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

int flock(int fd, int operation) { return 0; }

int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  return openat(AT_FDCWD, strcmp(path, "/proc/sys/kernel/random/boot_id") ? path : getenv("BOOT_ID"), flags, mode);
}
