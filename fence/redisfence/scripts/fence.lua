-- fence is prepended to every script. The script runs only if the caller's term is at least
-- the highest term that the fence has seen.
--
-- KEYS: the script's keys, followed by the fence, a string that holds the highest term seen
-- ARGV: the script's arguments, followed by the term
-- Reply: the error "STALETERM <highest>" or "BADFENCE <reason>", an error from GET, or the script's reply
--
-- Terms are compared as decimal strings, because Lua numbers are exact only up to 2^53. The fence
-- and the term are removed from KEYS and ARGV, so the script sees only its own. The fence is
-- raised before the script runs, because Redis does not roll back a script that fails.
do
  local fence, term = table.remove(KEYS), table.remove(ARGV)

  local function greater(a, b)
    if #a ~= #b then return #a > #b end
    return a > b
  end

  local highest = redis.pcall('GET', fence) or '0'
  if type(highest) == 'table' then
    if string.find(highest.err, '^WRONGTYPE') then return redis.error_reply('BADFENCE ' .. highest.err) end
    return highest -- a missing permission, or an outage
  end
  if #highest > 19 or not (highest == '0' or string.match(highest, '^[1-9]%d*$')) then
    return redis.error_reply('BADFENCE it holds something else than a term')
  end
  if greater(highest, term) then return redis.error_reply('STALETERM ' .. highest) end
  if highest ~= term then redis.call('SET', fence, term) end -- no expiry
end
