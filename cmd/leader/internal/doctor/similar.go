package doctor

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/redisstore"
)

// Similar is an election whose name may be a typing error for the examined one, or the other way round. Instances of
// the two know nothing of each other.
type Similar struct {
	Election string `json:"election"`
	Leader   string `json:"leader,omitempty"` // "" if nobody leads, or that can't be read
}

const mostSimilar = 5

// similar finds as many as it can in time. A user who may not list elections gets none.
func (e *target) similar(ctx context.Context) []Similar {
	found := []Similar{}
	var names []string
	within(ctx, e.patience/2, func(ctx context.Context) { names, _ = e.store.Elections(ctx) })
	within(ctx, e.patience/2, func(ctx context.Context) {
		for _, name := range names {
			if len(found) == mostSimilar || !looksAlike(e.Config.RedisKeyName, name) {
				continue
			}
			other, _ := e.store.Inspect(ctx, name, 0)
			if other.Sharded != nil && other.Sharded.Of != "" {
				continue
			}
			one := Similar{Election: name}
			if other.Leader != nil && !isLapsed(other) {
				one.Leader = other.Leader.InstanceID
			}
			found = append(found, one)
		}
	})
	return found
}

var number = regexp.MustCompile(`\d+`)

// looksAlike allows for one slip in four letters, and two at most. Names that differ in their numbers only are meant to.
func looksAlike(name, other string) bool {
	if number.ReplaceAllString(name, "0") == number.ReplaceAllString(other, "0") {
		return false
	}
	a, b := []rune(strings.ToLower(name)), []rune(strings.ToLower(other))
	return isWithin(min(2, max(len(a), len(b))/4), a, b)
}

// isWithin reports whether so many slips make b of a: a letter too many, too few or wrong, or two that are swapped.
func isWithin(slips int, a, b []rune) bool {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if len(a) == 0 || len(b) == 0 || slips == 0 {
		return len(a)+len(b) <= slips
	}
	swapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]
	slips--
	return isWithin(slips, a[1:], b) || isWithin(slips, a, b[1:]) || isWithin(slips, a[1:], b[1:]) || swapped && isWithin(slips, a[2:], b[2:])
}

// findTwin looks for a leader under the same name in the other databases of Redis: a URL may have a wrong number.
func (e *target) findTwin(ctx context.Context) {
	for _, field := range slices.Sorted(maps.Keys(e.info)) {
		db, err := strconv.Atoi(strings.TrimPrefix(field, "db")) // INFO lists those that have keys
		if own := e.node.Options(); err == nil && db != own.DB {
			client := redis.NewClient(&redis.Options{
				Addr: own.Addr, Network: own.Network, Dialer: own.Dialer, DB: db, ContextTimeoutEnabled: true,
				Username: own.Username, Password: own.Password,
			})
			there, _ := redisstore.New(client).Inspect(ctx, e.Config.RedisKeyName, 0)
			_ = client.Close()
			if isRenewed(there) {
				e.twin = cause{
					why: fmt.Sprintf("%q on %s leads under this name in database %d of this Redis, and this URL has database %d. Each database has a leader of its own", there.Leader.InstanceID, there.Leader.Hostname, db, own.DB),
					do:  "nothing, if that is another environment. Else stop the instances with the wrong number, and correct the end of their URL",
				}
				return
			}
		}
	}
}
