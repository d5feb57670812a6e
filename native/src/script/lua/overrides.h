// Changes Lua without changing its source files, which come from the crate `lua-src`. `lua.h` includes this file as
// `LUA_USER_H`. Each source file of Lua defines its own name, such as `lvm_c`, so a macro can be replaced in one of them.
//
// This file makes Lua independent of platforms and addresses. The files that it includes at its end do the rest.

#include <math.h>
#include <setjmp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// See `overrides.rs`.
int holdfast_lua_charge(size_t steps);
unsigned holdfast_lua_serial(void);
double holdfast_lua_pow(double base, double exponent);
unsigned holdfast_lua_hash(const char *bytes, size_t length);

// The data of a state that C and Rust share. `Link` in `state.rs` describes the fields.
struct Link {
  struct Handler *handler;
  int depth;
  int string_buckets;
  bool is_in_lua;
  bool is_in_top_level;
};
#define link_of(L) ((struct Link *)G(L)->ud)

// As in `meter.rs`.
#define BYTES_PER_STEP 16
// The C library needs about as long to print a number as Lua needs for this number of instructions.
#define STEPS_PER_PRINTED_NUMBER 32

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

// Scripts mostly print ids and times, as parts of keys. The format of Lua has 14 digits, so it prints such an integer
// exactly, and a loop is many times faster than the C library.
static inline void print_number(char *text, double number) {
  if (!(number >= 1 && number < 1e14 && number == (double)(uint64_t)number)) {
    snprintf(text, LUAI_MAXNUMBER2STR, LUA_NUMBER_FMT, canonical(number));
    return;
  }
  for (uint64_t rest = number; rest > 0; rest /= 10) text++;
  *text = '\0';
  for (uint64_t rest = number; rest > 0; rest /= 10) *--text = '0' + rest % 10;
}

#undef luai_numpow
#define luai_numpow holdfast_lua_pow
#undef lua_number2integer
#define lua_number2integer(integer, number) ((integer) = to_signed(number))
#undef lua_number2str
#define lua_number2str(text, number) (holdfast_lua_charge(STEPS_PER_PRINTED_NUMBER), print_number(text, number))
#undef lua_str2number
#define lua_str2number(text, end) \
  (holdfast_lua_charge(strlen(text)) ? strtod(text, end) : (*(end) = (char *)(text), 0))

// `string.format` passes its argument number `arg` with a cast. A number can have 400 digits, which count as steps.
#ifdef lstrlib_c
#undef sprintf
#define sprintf(text, format, value)                                                                    \
  holdfast_lua_charge(STEPS_PER_PRINTED_NUMBER + 2 * snprintf(text, sizeof(text), format, _Generic((value), \
    int: (int)to_signed(luaL_checknumber(L, arg)),                                                      \
    long: to_signed(luaL_checknumber(L, arg)),                                                          \
    unsigned long: to_unsigned(luaL_checknumber(L, arg)),                                               \
    double: canonical(luaL_checknumber(L, arg)),                                                        \
    default: (value))))
#endif

// Each object gets the field `serial`. It replaces the address as the hash of a key.
#if defined(LUA_CORE) && !defined(lopcodes_c)
// `lua.h` defines these types only after this file, but the internal headers need them.
typedef LUA_NUMBER lua_Number;
typedef struct lua_Debug lua_Debug;
typedef void (*lua_Hook)(lua_State *L, lua_Debug *frame);

#define marked marked; unsigned serial
#include "lobject.h"
#undef marked
#undef CommonHeader
#define CommonHeader GCObject *next; lu_byte tt; lu_byte marked; unsigned serial

// A header must be read before a macro replaces one of its names, because the macro would change the declaration.
#include "ldebug.h"
#include "ldo.h"
#include "lfunc.h"
#include "lgc.h"
#include "llex.h"
#include "lopcodes.h"
#include "lstring.h"
#include "ltable.h"

#ifndef lgc_c
#define luaC_link(L, object, type) ((object)->gch.serial = holdfast_lua_serial(), luaC_link(L, object, type))
#endif
#endif

#ifdef ltable_c
// The only light userdata of scripts is `cjson.null`.
#undef IntPoint
#define IntPoint(pointer) (iscollectable(key) ? gcvalue(key)->gch.serial : 0)
#endif

#include "errors.h"
#include "steps.h"
#include "interning.h"
#include "variables.h"
