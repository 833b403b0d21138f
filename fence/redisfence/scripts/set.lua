-- set writes a string.
--
-- KEYS: 1 the key
-- ARGV: the value, followed by any options for SET
-- Reply: OK
return redis.call('SET', KEYS[1], unpack(ARGV))
