package redistest

import (
	"fmt"
	"slices"
	"strings"

	"example.com/leaderelection/internal/testkit/must"
)

// Commands returns redis-cli commands, one per line, that recreate the server's data. Expiry times
// are omitted because most would have passed when the commands are replayed.
func (s *Server) Commands() []byte {
	s.T.Helper()
	var lines strings.Builder
	add := func(args ...string) { lines.WriteString("'" + strings.Join(args, "' '") + "'\n") }
	ctx, client := s.T.Context(), s.Client(s.T)
	keys, err := client.Keys(ctx, "*").Result()
	must.Succeed(s.T, err)
	slices.Sort(keys)
	for _, key := range keys {
		switch kind := client.Type(ctx, key).Val(); kind {
		case "string":
			add("SET", key, client.Get(ctx, key).Val())
		case "zset":
			for _, member := range client.ZRangeWithScores(ctx, key, 0, -1).Val() {
				add("ZADD", key, fmt.Sprintf("%.0f", member.Score), member.Member.(string))
			}
		case "stream":
			for _, entry := range client.XRange(ctx, key, "-", "+").Val() {
				for field, value := range entry.Values {
					add("XADD", key, entry.ID, field, value.(string))
				}
			}
		default:
			s.T.Fatalf("key %s has the unsupported type %s", key, kind)
		}
	}
	return []byte(lines.String())
}

// Execute replays the output of Commands.
func (s *Server) Execute(commands []byte) {
	s.T.Helper()
	for line := range strings.Lines(string(commands)) {
		var args []any
		for i, part := range strings.Split(line, "'") {
			if i%2 == 1 {
				args = append(args, part)
			}
		}
		s.must(args...)
	}
}
