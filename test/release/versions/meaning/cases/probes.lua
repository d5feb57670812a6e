-- The functions that run a case and describe what a script sees. `keys.ts` adds the shebang and `recipes()`.

-- Keeps all digits of a number and the order of `pairs`, because a script can store both.
local function show(value, depth)
  local kind = type(value)
  if kind == 'string' then return "'" .. value .. "'" end
  if kind == 'number' then return string.format('%.17g', value) end
  if kind ~= 'table' or depth == 12 then return tostring(value) end
  local items = {}
  for key, item in pairs(value) do
    local label = key == #items + 1 and '' or show(key, 12) .. '='
    items[#items + 1] = label .. show(item, (depth or 0) + 1)
  end
  return '{' .. table.concat(items, ',') .. '}'
end

local function show_all(...)
  local items = {}
  for at = 1, select('#', ...) do items[at] = show((select(at, ...))) end
  return table.concat(items, ',')
end

local function build(recipe)
  for _, argv in ipairs(cjson.decode(recipe or '[]')) do redis.call(unpack(argv)) end
end

local function reset()
  redis.call('FLUSHALL')
  for _, recipe in pairs(recipes()) do build(recipe) end
  return 'OK'
end

local function state_of(key)
  local payload = redis.call('DUMP', key)
  return payload and key .. payload .. redis.call('PTTL', key) .. redis.call('OBJECT', 'ENCODING', key) or ''
end

-- Returns a hash of the keys that `argv` names, of the number of keys, and of database 1.
local function effects_of(argv)
  local states = { redis.call('DBSIZE') }
  for at = 2, #argv do states[#states + 1] = state_of(argv[at]) end
  redis.call('SELECT', 1)
  states[#states + 1] = redis.call('DBSIZE')
  for at = 2, states[#states] > 0 and #argv or 0 do states[#states + 1] = state_of(argv[at]) end
  redis.call('SELECT', 0)
  return '#' .. redis.sha1hex(table.concat(states)):sub(1, 5)
end

-- Undoes the command `argv`, so that the next case finds the usual keys.
local function restore(argv)
  local all = recipes()
  for at = 2, #argv do
    redis.call('DEL', argv[at])
    build(all[argv[at]])
  end
  redis.call('SELECT', 1)
  local has_moved = redis.call('DBSIZE') > 0
  redis.call('SELECT', 0)
  if has_moved or redis.call('EXISTS', 'string') == 0 then reset() end
end

local function is_error(reply)
  return type(reply) == 'table' and reply.err ~= nil
end

-- Runs the command again, and describes its reply in RESP3 if that differs from `resp2`.
local function in_resp3(argv, resp2)
  redis.setresp(3)
  local resp3 = show(redis.pcall(unpack(argv)))
  redis.setresp(2)
  return resp3 == resp2 and '' or ' RESP3 ' .. resp3
end

redis.register_function('reset', reset)

redis.register_function('read', function(_, argv)
  local resp2 = show(redis.pcall(unpack(argv)))
  return resp2 .. in_resp3(argv, resp2)
end)

redis.register_function('write', function(_, argv)
  local reply = redis.pcall(unpack(argv))
  local resp2, effects = show(reply), effects_of(argv)
  if is_error(reply) then return resp2 .. effects end
  restore(argv)
  local resp3 = in_resp3(argv, resp2)
  restore(argv)
  return resp2 .. resp3 .. effects
end)

-- Follows a command that has run outside of a script.
redis.register_function('effects', function(_, argv)
  local effects = effects_of(argv)
  restore(argv)
  return effects
end)

redis.register_function('once', function(_, argv)
  return show(redis.pcall(unpack(argv)))
end)

-- Calls the function `argv[1]` with the expressions after it.
redis.register_function('invoke', function(_, argv)
  return show_all(pcall(loadstring('return ' .. table.concat(argv, ','), 'case')()))
end)

redis.register_function('evaluate', function(_, argv)
  local chunk, message = loadstring(argv[1], 'case')
  return chunk and show_all(pcall(chunk)) or message
end)

-- Uses up about `steps` steps in little time: `format` is charged a step for each byte of an argument that it never reads.
local function spend(steps)
  local filler = ('x'):rep(50000)
  for _ = 1, steps / #filler do (''):format(filler) end
  return (''):format(filler:sub(1, steps % #filler))
end

-- Returns a table that holds about `kib` KiB of memory.
local function ballast(kib)
  local block, blocks = ('x'):rep(64 * 1024), {}
  for at = 1, kib / 64 do blocks[at] = at .. block end
  blocks[0] = block:sub(1, kib % 64 * 1024)
  return blocks
end

-- The next three functions serve `limits.ts`, which searches for the greatest `argv[1]` with which they finish.

-- Runs the commands in the JSON array `argv[2]`, and then spends the steps. With `argv[3]`, it undoes each write.
redis.register_function('steps_of_commands', function(_, argv)
  redis.call('DEL', 'missing')
  for _, command in ipairs(cjson.decode(argv[2])) do
    redis.pcall(unpack(command))
    if argv[3] then restore(command) end
  end
  return spend(tonumber(argv[1]))
end)

-- Instructions are charged 128 at a time, so the code runs that often.
redis.register_function('steps_of_code', function(_, argv)
  local work = loadstring(argv[2], 'case')
  for _ = 1, 128 do work() end
  return spend(tonumber(argv[1]))
end)

-- The code `argv[2]` calls `...` to allocate the ballast, so it decides what else is in memory at the peak.
redis.register_function('memory_of_code', function(_, argv)
  return loadstring(argv[2], 'case')(function() return ballast(tonumber(argv[1])) end)
end)
