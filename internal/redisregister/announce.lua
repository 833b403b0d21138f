-- announce writes or deletes the leader's LeaderInfo, which is for programs that do not use this
-- library. The election itself never depends on it.
--
-- KEYS: 1 RedisInfoKeyName, which can be in a different slot than the lease
-- ARGV: 1 the JSON, or '' to delete it  2 the term  3 the TTL in ms
-- Reply: 1 on success; 0 if the key belongs to a higher term or, when deleting, to any other term
local json, term = ARGV[1], ARGV[2]
local old = redis.pcall('GET', KEYS[1])
if type(old) == 'table' and not string.find(old.err, 'WRONGTYPE', 1, true) then return old end
-- The longest LeaderInfo has three names of 1,024 bytes, and JSON can need six bytes for each byte.
if old and (type(old) == 'table' or #old > 32768 or not string.find(old, '"instance_id"', 1, true)) then
  return redis.error_reply('WRONGTYPE key 1 holds something else than a LeaderInfo') -- not ours, so leave it unchanged
end
-- Terms are compared as decimal strings, because Lua numbers are exact only up to 2^53.
local old_term = old and string.match(old, '"term"%s*:%s*(%d+)') or '0'
if #old_term > #term or #old_term == #term and old_term > term or json == '' and old_term ~= term then return 0 end
if json == '' then
  redis.call('DEL', KEYS[1])
else
  redis.call('SET', KEYS[1], json, 'PX', ARGV[3])
end
return 1
