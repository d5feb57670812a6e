-- Each line is a script that has the same reply in redis-server. The fuzzer starts with these lines, too.
-- Replies
return { 1, 3.9, -3.9, 'a', true, false, { {} }, nil, 5 }
return { KEYS, ARGV, { ok = 'a\nb' }, { err = 'MY error' }, { double = 1.5 }, { map = { a = 1 } }, { set = { a = 1 } } }
return { type, cjson.null, coroutine.create(function() end), _VERSION, ... }
redis.setresp(3) return { true, false }
return { redis.error_reply('word'), redis.error_reply('-MY text'), redis.error_reply(1), redis.status_reply('FINE') }
return { err = 'word' }
return { redis.sha1hex(''), redis.replicate_commands(), redis.LOG_WARNING, redis.REPL_ALL, redis.log(0, 'a') }
-- Commands
return { redis.call('set', 'k', 1.5), redis.call('get', 'k'), type(redis.call('get', 'none')), redis.call('echo', 2^53) }
redis.call('hset', 'h', 'a', 1) redis.call('zadd', 'z', 1.5, 'a') redis.call('sadd', 's', 'a') redis.call('xadd', 'x', '1-1', 'a', 1)
return cjson.encode{ redis.call('hgetall', 'h'), redis.call('zrange', 'z', 0, 1, 'withscores'), redis.call('smembers', 's'), redis.call('xread', 'streams', 'x', 0) }
redis.setresp(3) return cjson.encode{ redis.call('hgetall', 'h'), redis.call('zrange', 'z', 0, 1, 'withscores'), redis.call('smembers', 's'), redis.call('xread', 'streams', 'x', 0), redis.call('get', 'none') }
return { redis.call('keys', 'h*'), redis.call('dbsize'), #redis.call('time') }
redis.call('select', 3) return { redis.call('get', 'k'), redis.call('incr', 'h'), redis.pcall('select', 16) }
return redis.call('incr', 'h')
return { redis.pcall('incr', 'h'), redis.pcall('nothing'), redis.pcall('get'), redis.pcall(), redis.pcall('get', {}), redis.pcall('eval', '', 0) }
return { pcall(redis.call, 'incr', 'h') }
-- Errors
return +
error('text')
error({ err = 'MY error' })
error(5)
return nothing
x = 1
string.len = 1
return {} .. 1
return string.rep()
return redis.setresp(4)
return { xpcall(function() error('a') end, function(e) return e .. 'b' end) }
return { xpcall(function() return 1, 2 end, error) }
local function f() return 1 + f() end return f()
-- Standard library
local t = { 3, 1 } table.insert(t, 2) table.insert(t, 1, 9) table.sort(t) return { table.remove(t, 1), table.remove(t), table.concat(t, ', '), table.maxn(t), unpack(t) }
return table.concat({ 1, {} })
local r = {} for k, v in pairs{ 1, 2, a = 3, b = 4, c = 5 } do r[#r + 1] = k end return { r, next{}, rawget(_G, 'ARGV') }
local f = coroutine.wrap(function(a) return coroutine.yield(a + 1) + redis.call('hlen', 'h') end) return { f(1), f(5) }
return { loadstring('return ARGV[1]')(), select(2, loadstring('+')), load(('return 5'):gmatch('.'))() }
return { tostring(1e15), tostring(cjson.null), tostring(setmetatable({}, { __tostring = function() return 'a' end })), tonumber('ff', 16), tostring(math.log(10)), math.pow(2, 10) }
return { ('%5.2f %q %d'):format(1 / 3, 'a\n', 2^40), ('ab'):rep(3), ('ab'):rep(-1), ('hello'):sub(-3), ('hello'):sub(0, -9), ('hello'):sub(2, 99), ('a'):upper() }
return { { ('a.b'):find('.', 1, true) }, { ('abc'):find('', 9) }, { ('abc'):find('(c)', -1) }, { ('a b'):gsub('%w', { a = 1 }) }, { ('a b'):gsub('%w', string.upper, 1) } }
return ('a'):gsub('a', function() return {} end)
-- cjson
return cjson.encode{ {}, 1 / 3, 123456789012345678, 1e14, -5, 'a/b\255\0\127\n"', { [1] = 1, [5] = 5 }, { 1, 2, x = 3 }, cjson.null, true }
return cjson.encode(0 / 0)
return cjson.encode{ [1] = 1, [20] = 2 }
return cjson.encode{ [true] = 1 }
return cjson.encode(type)
local t = {} t[1] = t return cjson.encode(t)
return cjson.encode(cjson.decode(' {"a":[1,-2.5e3,0x10,null,false,[]],"b":"\\u00e9\\ud83d\\ude00\\/\\u0000"} '))
return cjson.decode(('['):rep(2000))
-- cmsgpack
local r = {} for i = -300, 22 do r[#r + 1] = ('%.17g %.17g'):format(10^i, math.pow(10, i)) end return { r, 10^-5 == 1e-5 }
local r = {} for _, x in ipairs({ 0, 2, -3, 7, 60, 0.1, 1.05, 1e300, 1 / 0 }) do for i = -12, 12 do r[#r + 1] = ('%.17g'):format(x^i) end end return { r, tostring(2^-1074), 9^0.5 }
local r = {} for i = 0, 62 do r[i + 1] = cmsgpack.pack(2^i, 2^i - 1, -2^i, -2^i - 1) end return { r, { cmsgpack.unpack(table.concat(r)) } }
return cmsgpack.pack({}, 1.5, 0.1, 1 / 0, nil, true, type, { 1, { a = 2 } }, { [2] = 1 }, ('a'):rep(31), ('a'):rep(32), ('a'):rep(256), { ('a'):rep(16):byte(1, -1) })
local t = {} t[1] = t return cmsgpack.pack(t)
return { { cmsgpack.unpack_one('\1\2\3', 1) }, { cmsgpack.unpack_limit('\1\2\3', 5) }, #cmsgpack.unpack('\147\1\192\3') }
return cmsgpack.unpack('\221\255\255\255\255')
-- bit and struct
return { bit.tobit(1e17), bit.tobit(-1e17), bit.bxor(2^52 + 1, 1), bit.tobit(1/0), bit.tobit(0/0), bit.tobit(1e300), bit.tohex(255, 2.7), bit.tohex(255, 2^32 + 2) }
return { bit.band(7, 12, 5), bit.bor(1, 2^31), bit.bxor(-1, 5), bit.bnot(0), bit.lshift(1, 33), bit.rshift(-1, 4), bit.arshift(-256, 4), bit.rol(2^31, 1), bit.ror(1, 1), bit.bswap(1), bit.tobit(2^32 + 2.5), bit.tohex(255), bit.tohex(-1, -3) }
local f = '>bH<i3!4lxfdc2sBc0' local s = struct.pack(f, -1, 513, -2, -3, 1.5, 2.5, 'abc', 'de', 2, 'fg') return { s, struct.size('!bid'), struct.unpack(f, s) }
return struct.unpack('i', 'a')
return struct.pack('q', 1)
-- Random numbers after a seed, and the order of long keys
local r = {} for _, seed in ipairs({ 0, 7, -1, 2^31, 2^40 + 5, 1.9, 1e30 }) do math.randomseed(seed) r[#r + 1] = { math.random(100), ('%.17g'):format(math.random()), math.random(-5, 5), math.random(2^31 - 1), math.random(1e10), math.random(-2^31, 2^31 - 1) } end return r
return { { pcall(math.random, 0) }, { pcall(math.random, 2^31) }, { pcall(math.random, 2, 1) }, { pcall(math.random, 1, 2, 3) } }
local t = {} for i = 1, 50 do t[('k'):rep(4 * i) .. i .. 'x'] = i end return cjson.encode(t)
-- Settings of cjson. Redis keeps those of the global instance, so a case restores them.
cjson.encode_sparse_array(true) cjson.encode_number_precision(3) local r = cjson.encode({ [20] = 3.14159, [1] = 12345 }) cjson.encode_sparse_array(false) cjson.encode_number_precision(14) return r
local c = cjson.new() return { { c.encode_sparse_array() }, c.encode_max_depth(), c.decode_max_depth(), c.encode_number_precision(), c.encode_keep_buffer(), c.encode_invalid_numbers(), c.decode_invalid_numbers(), c._NAME, c._VERSION, c.null == cjson.null, cmsgpack._NAME, cmsgpack._VERSION }
local c, r = cjson.new(), {} for digits = 1, 14 do c.encode_number_precision(digits) r[digits] = c.encode({ 0, -0.5, 9, 10, 999, 123456.789, 1e14, 1e-7, 2^64 }) end return { r, cjson.encode(1 / 3) }
local c, r = cjson.new(), {} for _, s in ipairs({ { false, 0 }, { 'on', 1, 0 }, { 'off', 3, 2 }, { nil, nil, 7 } }) do r[#r + 1] = { { c.encode_sparse_array(unpack(s, 1, 3)) }, { pcall(c.encode, { 1, [7] = 2 }) }, { pcall(c.encode, { [12] = 1 }) } } end return r
local c, r = cjson.new(), {} for _, s in ipairs({ 'null', true, 'off' }) do r[#r + 1] = { c.encode_invalid_numbers(s), pcall(c.encode, { 1 / 0, -1 / 0 }) } end return r
local c, r = cjson.new(), {} c.decode_invalid_numbers(false) for _, s in ipairs({ '+1', '0x1', '01', '-01', 'inf', '-inf', 'nan', 'Infinity', '1e999', '0.5', '-0', 'null' }) do r[#r + 1] = { (pcall(c.decode, s)), s ~= 'null' and tostring(select(2, pcall(c.decode, s))) } end return r
local c = cjson.new() c.encode_max_depth(2) c.decode_max_depth(1) return { c.encode({ {} }), { pcall(c.encode, { { {} } }) }, c.decode('[1]'), { pcall(c.decode, '[[1]]') } }
local c = cjson.new() return { { pcall(c.encode_number_precision, 15) }, { pcall(c.encode_max_depth, 1, 2) }, { pcall(c.encode_keep_buffer, 'null') }, { pcall(c.encode_keep_buffer, {}) }, { pcall(c.encode_sparse_array, true, -1) } }
