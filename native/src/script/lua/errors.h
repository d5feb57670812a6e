// Makes it impossible that an error of Lua ends the process or skips a Rust frame. Part of `overrides.h`.
//
// Lua keeps a chain of error handlers for each coroutine. It raises an error with `longjmp` to the newest handler of the
// coroutine that has failed, and calls `exit` if that one has none. Here the state also knows its innermost handler
// among all coroutines, and whether a Rust function has begun since that handler. Each error goes to that handler. If a
// Rust function is in between, the error first unwinds to it like a panic, so that its buffers are freed.

// See `overrides.rs`.
struct Link *holdfast_lua_link(void);
void holdfast_lua_report_defect(struct Link *link);
_Noreturn void holdfast_lua_unwind(struct Link *link);

// Raises the error of a script that the meter has stopped. It needs no memory, and calls no message handler.
_Noreturn void holdfast_lua_raise_stop(void);

// Counts steps, and leaves the function if the script was stopped. A loop whose length the script controls needs this,
// because the hook only runs between instructions.
static inline void charge_or_raise(size_t steps) {
  if (!holdfast_lua_charge(steps)) holdfast_lua_raise_stop();
}

#ifdef ldo_c
// `setjmp` of macOS saves the signal mask, which needs a system call. That of MinGW lets `longjmp` unwind the stack, which
// is slow, and needless because no frame in between has anything to drop. MSVC offers no way around that.
#if defined(__MINGW32__)
#define save_position(target) _setjmp(target, NULL)
#define return_to(target) longjmp(target, 1)
#elif defined(_WIN32)
#define save_position(target) setjmp(target)
#define return_to(target) longjmp(target, 1)
#else
#define save_position(target) _setjmp(target)
#define return_to(target) _longjmp(target, 1)
#endif

struct Handler {
  jmp_buf target;
  volatile int *status;
};

static _Noreturn void jump(struct Link *link) {
  if (!link->is_in_lua) holdfast_lua_unwind(link);
  return_to(link->handler->target);
}

static _Noreturn void raise_stop(struct Link *link) {
  if (link->is_in_lua) *link->handler->status = LUA_ERRMEM;
  jump(link);
}

void holdfast_lua_raise_stop(void) { raise_stop(holdfast_lua_link()); }

// `own` is the newest handler of the coroutine that has failed, or NULL. It is not the innermost one if that coroutine is
// not running: the garbage collector shrinks the stacks of all coroutines, for example, and the system may refuse the
// smaller block. Lua cannot continue after such an error, so the script is stopped.
static _Noreturn void raise_error(struct Link *link, struct Handler *own) {
  if (own != NULL && own == link->handler) jump(link);
  holdfast_lua_report_defect(link);
  raise_stop(link);
}

#undef luai_jmpbuf
#define luai_jmpbuf struct Handler
#undef LUAI_THROW
#define LUAI_THROW(L, chain) raise_error(link_of(L), &(chain)->b)
#undef exit
#define exit(code) raise_error(link_of(L), NULL)
#undef LUAI_TRY
#define LUAI_TRY(L, chain, body)                 \
  struct Link *const link = link_of(L);          \
  const struct Link outer = *link;               \
  (chain)->b.status = &(chain)->status;          \
  link->handler = &(chain)->b;                   \
  link->depth++;                                 \
  link->is_in_lua = true;                        \
  if (save_position((chain)->b.target) == 0) {   \
    body                                         \
  }                                              \
  link->handler = outer.handler;                 \
  link->depth = outer.depth;                     \
  link->is_in_lua = outer.is_in_lua
#endif

// `lua_resume` and `lua_pcall` create these messages outside of their protected part. After a stop the allocator refuses
// every block, so creating one would be an error without a handler. Lua allocates nothing for a string that exists, so
// each state gets them at its start, marked so that they are never collected.
#ifdef lstate_c
static void pin_messages(lua_State *L) {
  static const char messages[] = "C stack overflow\0error in error handling\0cannot resume non-suspended coroutine\0";
  for (const char *message = messages; *message; message += strlen(message) + 1) luaS_fix(luaS_new(L, message));
}

#define luaX_init(L) (luaX_init(L), pin_messages(L))
#endif
