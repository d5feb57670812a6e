// Refuses a function that tries to carry a value to its next call in a variable of its library. Part of `overrides.h`.
//
// Each call runs the top level of the library again, because snapshots cannot contain the variables of Lua. A counter
// such as `local n = 0` with `n = n + 1` in a function would therefore return 1 for ever, where Redis counts.
//
// Two other uses give the same results as in Redis, and stay allowed: a variable that a call assigns before it reads it,
// and a cache, which starts as nil, false or a table. So the error needs a variable that starts as a number or a string,
// and whose first assignment in a call comes after a read in the same function.
//
// A captured variable has no use for the field `serial`. Here it says whether the next assignment has to be checked.

// Lua calls this when the function that has declared a captured variable returns.
#ifdef lfunc_c
#define luaC_linkupval(L, variable)                                                                                  \
  ((variable)->serial = link_of(L)->is_in_top_level && (ttisnumber((variable)->v) || ttisstring((variable)->v)), \
   luaC_linkupval(L, variable))
#endif

#ifdef lvm_c
// `next` points after the instruction that has assigned to `variable`.
static void check_assignment(lua_State *L, const Proto *function, UpVal *variable, const Instruction *next) {
  if (link_of(L)->is_in_top_level) return;
  const int index = GETARG_B(next[-1]);
  L->savedpc = next;
  charge_or_raise((next - function->code) / 4);
  for (const Instruction *at = function->code; at < next; at++) {
    if (GET_OPCODE(*at) == OP_CLOSURE) {
      // The following words look like reads, but only list what the closure captures.
      const int child = GETARG_Bx(*at);
      if (child < function->sizep) at += function->p[child]->nups;
    } else if (GET_OPCODE(*at) == OP_GETUPVAL && GETARG_B(*at) == index) {
      luaG_runerror(L,
                    "the change of the library's variable '%s' would be lost, because each call starts with its first "
                    "value; keep the value in a key, or declare the variable inside of the function",
                    getstr(function->upvalues[index]));
    }
  }
  variable->serial = false;
}

// Only the instruction that assigns to a captured variable uses this macro here.
#undef luaC_barrier
#define luaC_barrier(L, variable, source)                                                                     \
  {                                                                                                           \
    if (valiswhite(source) && isblack(obj2gco(variable))) luaC_barrierf(L, obj2gco(variable), gcvalue(source)); \
    if ((variable)->v == &(variable)->u.value && (variable)->serial) check_assignment(L, cl->p, variable, pc); \
  }
#endif
