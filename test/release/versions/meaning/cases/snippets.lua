-- Each line is a script. Unlike those in test/native/script/cases.lua, they need not have the same reply in Redis.
-- The order of `pairs`
local t = {} for n = 1, 100 do t['key' .. n] = n end return t, cjson.encode(t), cmsgpack.pack(t)
local t = {} for n = 1, 60 do t[n * 37 % 101 - 20] = n t[n / 8] = n end return t
local t = { [true] = 1, [false] = 2, [1e300] = 3, [-0.5] = 4, [('long'):rep(40)] = 5, ['\255'] = 6 } return t
local t, r = {}, {} for n = 1, 20 do t[{}] = n t[function() end] = -n end for _, n in pairs(t) do r[#r + 1] = n end return r
local t = {} for n = 1, 40 do t['k' .. n] = n end for n = 1, 40, 3 do t['k' .. n] = nil t['j' .. n] = n end return t
return cjson.decode('{"z":1,"y":2,"x":{"b":null,"a":[1,2]},"w":4,"v":5}')
local r = {} for k in pairs(_G) do r[#r + 1] = k end for k in pairs(redis) do r[#r + 1] = k end return r
return #{ 1, nil, 3 }, #{ 1, nil, 3, nil }, #{ nil, nil, 3, nil, 5, nil }, table.maxn{ [7.5] = 1 }
local t = {} for n = 1, 50 do t[n] = { n % 4, n } end table.sort(t, function(a, b) return a[1] < b[1] end) return t
local t = { 'b', 'B', 'a\0b', 'a', '\233', '', '10', '9' } table.sort(t) return t, 'a' < 'B', 'a\0a' < 'a\0b'
local t = { 3, 1, 2, 5, 4 } table.sort(t, function() return true end) return t
local t = setmetatable({}, { __mode = 'v' }) t[1] = {} for n = 1, 5000 do local _ = { n } end collectgarbage() return #t
-- Random numbers, addresses and time
return math.random(1e9), math.random(1e9), math.random(-5, 5), tostring(math.random())
math.randomseed(7) return math.random(1e9), tostring(math.random())
return redis.call('SRANDMEMBER', 'set:large', 3), math.random(1e9), redis.call('SRANDMEMBER', 'set:large', 3)
return tostring({}), tostring(type), tostring(coroutine.create(function() end)), tostring(redis), tostring(cjson.null)
return { redis.call('TIME'), redis.call('TIME'), redis.call('PTTL', 'string:float') }
return { redis.call('INFO'), redis.call('INFO', 'server'), redis.call('INFO', 'cluster', 'REPLICATION'), redis.call('INFO', 'x') }
-- Operators
return 7 % 3, -7 % 3, 7 % -3, 5.5 % 2, 1 % 0, 1 % math.huge, 2^0.5, 10^-5, 10^22, 10^23, (-8)^(1/3), 0^0, 1/0, -(0/0)
return '10' + 1, '0x10' * 1, ' 1e1 ' - 0, 1 .. 2, 0.1 .. '', 1e15 .. '', 1e100 .. '', -0 .. '', 2^63 .. '', 1/3 .. ''
return 'x' + 1
return {} < {}
return 1 < '2'
return #5
return (nil)()
local t = {} return t.a.b
local t = {} t[nil] = 1
local t = {} t[0/0] = 1
for n = 1, 'x' do end
local r = {} for n = 1, 0, -0.25 do r[#r + 1] = n end return r
return setmetatable({}, { __index = function(_, k) return k end }).a, setmetatable({}, { __call = function() return 1 end })()
return '\x41\u{41}\z\65', 0x1p4, 1e309, [==[a]]b]==]
goto done
return 1 // 2
local function f(...) return arg end return f(1, 2)
-- The sandbox
return getmetatable(''), getmetatable(_G), getmetatable(redis), server == redis
setmetatable(_G, {})
rawset(_G, 'x', 1)
table.insert(math, 1)
return os.clock()
return loadstring('\27Lua')
return redis.call('FUNCTION', 'LIST')
return { redis.pcall('CONFIG', 'GET', 'x'), redis.pcall('MULTI'), redis.pcall('MEMORY', 'STATS'), redis.pcall('HOLDFAST.SIZES') }
return { redis.pcall('OBJECT'), redis.pcall('XINFO'), redis.pcall('XGROUP'), redis.pcall('PUBSUB'), redis.pcall('MEMORY') }
return { redis.pcall('SELECT'), redis.pcall('SELECT', 'x'), redis.pcall('SELECT', -1), redis.pcall('SELECT', 1), redis.call('DBSIZE') }
return { redis.acl_check_cmd('GET', 'a'), pcall(redis.acl_check_cmd, 'GET') }
-- Errors and coroutines
error({ code = 1 })
error('text', 2)
error()
return pcall(error, { err = 'MY error' })
return select(2, xpcall(function() redis.call('INCR', 'hash') end, function(e) return e end))
local c = coroutine.create(function(a) error(coroutine.yield(a)) end) return { coroutine.resume(c, 1) }, coroutine.status(c), { coroutine.resume(c, 'x') }, { coroutine.resume(c) }
return coroutine.wrap(function() return pcall(coroutine.yield, 1) end)()
local depth = 0 local function f() depth = depth + 1 pcall(f) end f() return depth
local t = {} for n = 1, 9000 do t[n] = n end return pcall(unpack, t)
-- The least depth or size that a function refuses
for n = 1, 300 do local ok, e = pcall(string.find, ('a'):rep(n), ('a?'):rep(n)) if not ok then return { n, e } end end
for n = 1, 300 do local ok, e = pcall(string.find, '', ('()'):rep(n)) if not ok then return { n, e } end end
for n = 990, 1010 do local ok, e = pcall(cjson.decode, ('['):rep(n) .. (']'):rep(n)) if not ok then return { n, e } end end
local t = {} for n = 1, 1010 do t = { t } if n > 990 and not pcall(cjson.encode, t) then return n end end
for n = 990, 1010 do local ok, e = pcall(cmsgpack.unpack, ('\145'):rep(n) .. '\1') if not ok then return { n, e } end end
for n = 1, 300 do local ok, e = loadstring('return ' .. ('('):rep(n) .. '1' .. (')'):rep(n), 'x') if not ok then return { n, e } end end
-- Replies of the script
return { { big_number = '123' }, { verbatim_string = { format = 'txt', string = 'a' } }, { double = 0/0 }, { ok = 1 }, 1e300, -1e300 }
redis.setresp(3) return { redis.call('HGETALL', 'hash'), redis.call('ZSCORE', 'zset', 'foo'), redis.call('SMEMBERS', 'set') }
-- Settings of cjson
cjson.encode_number_precision(3) return cjson.encode{ 1/3, 12345 }
cjson.encode_sparse_array(true, 2, 3) return cjson.encode{ { [9] = 1 }, { [3] = 1 } }
cjson.encode_invalid_numbers(true) return cjson.encode{ 1/0, -1/0, 0/0 }
cjson.encode_invalid_numbers('null') return cjson.encode{ 1/0 }
cjson.decode_invalid_numbers(false) return cjson.decode('[0x10]')
cjson.encode_max_depth(1) return cjson.encode{ {} }
cjson.decode_max_depth(1) return cjson.decode('[[]]')
cjson.decode_array_with_array_mt(true) return cjson.encode(cjson.decode('[[],{}]'))
local own = cjson.new() own.encode_number_precision(2) return own.encode(1/3), cjson.encode(1/3)
local t = {} t[1] = t return cmsgpack.pack(t)
return cmsgpack.unpack_limit(cmsgpack.pack(1, 'a', { 2 }), 2, 1)
-- Whole scans of tables with several pages
for n = 1, 300 do redis.call('SET', 'k' .. n, n) end local c, r = '0', {} repeat local p = redis.call('SCAN', c, 'COUNT', 40) c, r[#r + 1] = p[1], p until c == '0' return r
return { redis.call('KEYS', '*'), redis.call('RANDOMKEY'), redis.call('RANDOMKEY') }
