package redisregister

import (
	"crypto/sha1" //nolint:gosec // Redis identifies scripts by their SHA-1 hash
	_ "embed"
	"encoding/hex"
	"strconv"
	"strings"
)

// Each script documents its arguments and its reply in a comment at the top.
var (
	//go:embed swap.lua
	swapLua string
	//go:embed books.lua
	booksLua string
	//go:embed announce.lua
	announceLua string

	// swapScript combines swap.lua with books.lua, which runs when the script is called with two
	// keys. Every candidate therefore loads both into the script cache, and a read-only user needs
	// only EVALSHA. With permission for EVAL, that user could block Redis until leases expire.
	//
	// Any edit to either file, even to a comment, changes the hash. A user without EVAL is then
	// rejected until a candidate that has the new script has loaded it.
	swapScript     = newScript("if #KEYS == 2 then\n" + booksLua + "end\n" + swapLua)
	announceScript = newScript(announceLua)

	// hasSubscriberScript publishes an empty message and returns the number of subscribers that
	// received it. On a Cluster it returns at least 1, because PUBLISH counts only the subscribers
	// on the same node.
	hasSubscriberScript = newScript(`local heard = redis.call('PUBLISH', ARGV[1], '')
if heard == 0 and string.find(redis.call('INFO', 'cluster'), 'cluster_enabled:1', 1, true) then return 1 end
return heard`)
)

// failedToShortenLock reports whether swapScript failed at the command by which a read shortens a
// lock key that would outlast its lease. The script cannot be changed to ignore that failure,
// because its hash must stay the same, so the failure is recognized by its line number.
func failedToShortenLock(err error) bool {
	if err == nil {
		return false
	}
	before, _, _ := strings.Cut(swapScript.text, "then redis.call('PEXPIRE', lock_key, held) end")
	return strings.Contains(err.Error(), "user_script:"+strconv.Itoa(strings.Count(before, "\n")+1))
}

// script is a Lua script and its hash.
type script struct {
	text string
	hash string // SHA-1 of text, for EVALSHA
}

func newScript(lua string) *script {
	sum := sha1.Sum([]byte(lua)) //nolint:gosec // required by EVALSHA, not used for security
	return &script{text: lua, hash: hex.EncodeToString(sum[:])}
}
