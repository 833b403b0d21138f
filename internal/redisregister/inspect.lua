-- inspect returns an election's member list and history, for display. A key that cannot be read,
-- for example because another program stores a different type there, counts as empty.
--
-- KEYS: 1 {L}:history  2 {L}:candidates
-- ARGV: 1 the maximum number of candidates  2 the maximum number of events
-- Reply: 1 the candidates, each followed by the Unix time in ms at which its entry expires, latest
--          first
--        2 the history's stream entries, newest first
local function read_or_empty(...)
  local found = redis.pcall(...)
  return found.err and {} or found
end
local history = {}
for _, entry in ipairs(read_or_empty('XREVRANGE', KEYS[1], '+', '-', 'COUNT', ARGV[2])) do
  -- No election writes an event this large, and returning it would block Redis.
  if #(entry[2][2] or '') < 100000 then table.insert(history, entry) end
end
return { read_or_empty('ZRANGE', KEYS[2], 0, ARGV[1] - 1, 'REV', 'WITHSCORES'), history }
