// Replaces everything in Lua whose result depends on the C library, its locale, the compiler or the processor. Part of
// `overrides.h`.
//
// Lua may still call functions whose result C defines exactly, such as `memcpy` and `floor`. `tests/symbols.rs` has their
// list, and fails if the compiled code needs any other. `steps.h` replaces `strcoll`.

#if defined(__FAST_MATH__) || __FINITE_MATH_ONLY__ || defined(_M_FP_FAST)
#error "scripts would get other results than on other peers; remove -Ofast, -ffast-math or /fp:fast from CFLAGS"
#endif

// See `overrides.rs`.
void holdfast_lua_print(char *text, double number);
void holdfast_lua_format_number(char *text, size_t size, const char *format, double number);
void holdfast_lua_format_string(char *text, size_t size, const char *format, const char *string);
double holdfast_lua_parse(const char *text, char **end);
double holdfast_lua_pow(double base, double exponent);
double holdfast_lua_fmod(double dividend, double divisor);
double holdfast_lua_modf(double number, double *whole);
double holdfast_lua_frexp(double number, int *exponent);
double holdfast_lua_ldexp(double number, int exponent);

// The default depends on the C library, and determines allocations, which count as steps.
#undef LUAL_BUFFERSIZE
#define LUAL_BUFFERSIZE 8192

// The sizes of Lua's objects count for the limits of a script, so they must be equal on all peers.
#ifdef lstate_c
_Static_assert(sizeof(TValue) == 16 && sizeof(Node) == 40 && sizeof(Table) == 72 && sizeof(TString) == 32 &&
                   sizeof(Closure) == 64 && sizeof(UpVal) == 40 && sizeof(Proto) == 120 && sizeof(CallInfo) == 40 &&
                   sizeof(lua_State) == 192 && sizeof(global_State) == 432 && sizeof(LocVar) == 16,
               "holdfast needs a platform with 64 bits, because scripts would reach their limits at other points");
#endif

// C does not define conversions that are out of range. These have the results of x86-64.
static inline int to_int(double number) { return fabs(number) < 0x1p31 ? (int)number : INT_MIN; }
static inline int64_t to_signed(double number) { return fabs(number) < 0x1p63 ? (int64_t)number : INT64_MIN; }

#undef lua_number2int
#define lua_number2int(integer, number) ((integer) = to_int(number))
#undef lua_number2integer
#define lua_number2integer(integer, number) ((integer) = to_signed(number))
#undef lua_number2str
#define lua_number2str holdfast_lua_print
#undef lua_str2number
#define lua_str2number holdfast_lua_parse
#undef luai_numpow
#define luai_numpow holdfast_lua_pow

// Processors differ in the sign of NaN. NaN is never a key, but its bits would select the chain that `t[0/0]` searches,
// whose length counts as steps. `hashnum` uses this macro to give 0 and -0 the same hash, and NaN now gets it, too.
#ifdef ltable_c
#undef luai_numeq
#define luai_numeq(a, b) ((a) == (b) || (is_in(hashnum) && (a) != (a)))
#endif

// Letters, digits and the decimal point are those of ASCII, even if the host process has called `setlocale`.
#if defined(llex_c) || defined(lobject_c) || defined(lbaselib_c) || defined(lstrlib_c)
static inline bool is_between(int byte, int first, int last) { return first <= byte && byte <= last; }

#undef isalnum
#define isalnum(byte) (isalpha(byte) || isdigit(byte))
#undef isalpha
#define isalpha(byte) (islower(byte) || isupper(byte))
#undef iscntrl
#define iscntrl(byte) (is_between(byte, 0, 31) || (byte) == 127)
#undef isdigit
#define isdigit(byte) is_between(byte, '0', '9')
#undef islower
#define islower(byte) is_between(byte, 'a', 'z')
#undef ispunct
#define ispunct(byte) (is_between(byte, '!', '~') && !isalnum(byte))
#undef isspace
#define isspace(byte) (is_between(byte, '\t', '\r') || (byte) == ' ')
#undef isupper
#define isupper(byte) is_between(byte, 'A', 'Z')
#undef isxdigit
#define isxdigit(byte) (isdigit(byte) || is_between((byte) | 32, 'a', 'f'))
#undef tolower
#define tolower(byte) ((byte) + 32 * isupper(byte))
#undef toupper
#define toupper(byte) ((byte) - 32 * islower(byte))
#undef localeconv
#define localeconv() NULL
#endif

// No script reaches these calls. `library/base.rs` replaces `tostring`, which prints addresses, and `tonumber` with a
// base. The remaining `strtoul` is for a C library whose `strtod` knows no hexadecimal numbers.
#if defined(lobject_c) || defined(lbaselib_c)
#undef sprintf
#define sprintf(text, format, address) (*(text) = '\0')
#undef strtoul
#define strtoul(text, end, base) (*(end) = (char *)(text), 0)
#endif

// `string.format` passes its argument number `arg`. A number is read again, because `value` contains a cast to `long`,
// which has 32 bits on Windows.
#ifdef lstrlib_c
#undef sprintf
#define sprintf(text, format, value)                                                \
  (strfrmt[-1] == 's' ? holdfast_lua_format_string(text, sizeof(text), format, lua_tostring(L, arg)) \
                      : holdfast_lua_format_number(text, sizeof(text), format, luaL_checknumber(L, arg)))
#endif

#ifdef lmathlib_c
double luaL_checknumber(lua_State *L, int index);
LUA_INTEGER luaL_checkinteger(lua_State *L, int index);

// Lua checks both arguments within one call, whose order C leaves to the compiler. If both are invalid, the order decides
// which one the error names. gcc for x86-64 begins with the second.
static inline double checked_fmod(lua_State *L) {
  const double divisor = luaL_checknumber(L, 2);
  return holdfast_lua_fmod(luaL_checknumber(L, 1), divisor);
}

static inline double checked_ldexp(lua_State *L) {
  const int exponent = (int)luaL_checkinteger(L, 2);
  return holdfast_lua_ldexp(luaL_checknumber(L, 1), exponent);
}

#define fmod(dividend, divisor) checked_fmod(L)
#define ldexp(number, exponent) checked_ldexp(L)
#define frexp holdfast_lua_frexp
#define modf holdfast_lua_modf

// No script reaches these calls, because `library/math.rs` replaces their functions.
#define acos(x) 0
#define asin(x) 0
#define atan(x) 0
#define atan2(y, x) 0
#define cos(x) 0
#define cosh(x) 0
#define exp(x) 0
#define log(x) 0
#define log10(x) 0
#define pow(x, y) 0
#define rand() 0
#define sin(x) 0
#define sinh(x) 0
#define srand(seed) (void)0
#define tan(x) 0
#define tanh(x) 0
#endif
