package repo

import (
	"regexp"
	"strings"
	"testing"
)

// isRedundantInGroup selects log records by their message, so a reworded message would be logged
// once per shard again.
func TestMessagesThatShardsOmitExist(t *testing.T) {
	t.Chdir(root)
	_, filter, _ := strings.Cut(textOf(t, "shard.go"), "switch message {")
	code := sources(t, func(path string) bool {
		return !strings.Contains(path, "/") && path != "shard.go" && !strings.HasSuffix(path, "_test.go")
	})
	messages := regexp.MustCompile(`"[^"\n]+"`).FindAllString(filter, -1)
	if len(messages) == 0 {
		t.Error("found no messages in shard.go")
	}
	for _, message := range messages {
		if !strings.Contains(code, message) {
			t.Errorf("shard.go filters the message %s, which the root package does not log", message)
		}
	}
}
