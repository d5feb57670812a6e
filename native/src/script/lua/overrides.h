// Makes Lua independent of platforms and addresses, and counts the work inside of its instructions.
// `lua.h` includes this file as `LUA_USER_H`. Each source file of Lua defines its own name, such as `lvm_c`.

#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// See `overrides.rs`.
int holdfast_lua_charge(size_t steps);
unsigned holdfast_lua_serial(void);
double holdfast_lua_pow(double base, double exponent);

// As in `meter.rs`.
#define BYTES_PER_STEP 16

// The default depends on the C library, and determines allocations, which count as steps.
#undef LUAL_BUFFERSIZE
#define LUAL_BUFFERSIZE 8192

// Processors differ in the sign of NaN.
static inline double canonical(double number) { return isnan(number) ? fabs(number) : number; }

// C does not define conversions that are out of range. These have the results of x86-64.
static inline int64_t to_signed(double number) { return fabs(number) < 0x1p63 ? (int64_t)number : INT64_MIN; }

static inline uint64_t to_unsigned(double number) {
  if (number >= 0x1p64) return 0;
  return number >= 0x1p63 ? (uint64_t)number : (uint64_t)to_signed(number);
}

#undef luai_numpow
#define luai_numpow holdfast_lua_pow
#undef lua_number2integer
#define lua_number2integer(integer, number) ((integer) = to_signed(number))
#undef lua_number2str
#define lua_number2str(text, number) snprintf(text, LUAI_MAXNUMBER2STR, LUA_NUMBER_FMT, canonical(number))
#undef lua_str2number
#define lua_str2number(text, end) \
  (holdfast_lua_charge(strlen(text)) ? strtod(text, end) : (*(end) = (char *)(text), 0))

// `string.format` passes its argument number `arg` with a cast.
#ifdef lstrlib_c
#undef sprintf
#define sprintf(text, format, value)                          \
  snprintf(text, sizeof(text), format, _Generic((value),      \
    int: (int)to_signed(luaL_checknumber(L, arg)),            \
    long: to_signed(luaL_checknumber(L, arg)),                \
    unsigned long: to_unsigned(luaL_checknumber(L, arg)),     \
    double: canonical(luaL_checknumber(L, arg)),              \
    default: (value)))
#endif

// The operators `<` and `..` on strings. The comparison ignores the locale of the process.
#ifdef lvm_c
static inline int compare_counted(const char *left, const char *right) {
  for (;; left += BYTES_PER_STEP, right += BYTES_PER_STEP) {
    if (!holdfast_lua_charge(1)) return 1;
    int order = strncmp(left, right, BYTES_PER_STEP);
    if (order != 0 || strnlen(left, BYTES_PER_STEP) < BYTES_PER_STEP) return order;
  }
}

static inline void copy_counted(char *to, const char *from, size_t bytes) {
  if (bytes >= BYTES_PER_STEP) holdfast_lua_charge(bytes / BYTES_PER_STEP);
  memcpy(to, from, bytes);
}

#undef strcoll
#define strcoll compare_counted
#undef memcpy
#define memcpy copy_counted
#endif

// Each object gets the field `serial`. It replaces the address as the hash of a key.
#if defined(LUA_CORE) && !defined(lopcodes_c)
typedef LUA_NUMBER lua_Number;
#define marked marked; unsigned serial
#include "lobject.h"
#undef marked
#undef CommonHeader
#define CommonHeader GCObject *next; lu_byte tt; lu_byte marked; unsigned serial

#ifndef lgc_c
#include "lgc.h"
#define luaC_link(L, object, type) ((object)->gch.serial = holdfast_lua_serial(), luaC_link(L, object, type))
#endif
#endif

#ifdef ltable_c
// The only light userdata of scripts is `cjson.null`.
#undef IntPoint
#define IntPoint(pointer) (iscollectable(key) ? gcvalue(key)->gch.serial : 0)

// `next` takes a step for each empty slot that it skips.
#undef ttisnil
#define ttisnil(value) \
  (ttype(value) == LUA_TNIL && (strcmp(__func__, "luaH_next") != 0 || (holdfast_lua_charge(1), 1)))
#endif
