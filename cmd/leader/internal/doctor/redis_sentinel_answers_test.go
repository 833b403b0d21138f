package doctor

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
)

func TestASentinelThatNamesADeadAddressIsReported(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 1)
	name := sentinels.Options().MasterName
	through := func(sentinel *redistest.Server) Options {
		location := stores.Location{URL: "redis+sentinel://" + sentinel.Addr() + "/" + name}
		client, err := location.OpenRedis()
		must.Succeed(t, err)
		t.Cleanup(func() { _ = client.Close() })
		return Options{Client: client, Sentinel: location.Sentinels(), Config: config()}
	}
	dead := redistest.Start(t)
	dead.Kill()
	stale := sentinels.Monitors()[0]
	redisusers.Enter(t, fmt.Sprintf("SENTINEL REMOVE %[1]s\nSENTINEL MONITOR %[1]s 127.0.0.1 %d 2", name, dead.Port), stale)
	answer := "the Sentinel " + stale.Addr() + " names " + dead.Addr()

	examineWith(t, through(stale), ignoreProgress).expect("reachable", Fail, answer, "must name the same running primary")
	examineWith(t, through(sentinels.Monitors()[1]), ignoreProgress).expect("topology", Warn, "disagree", answer)
}

func TestASentinelThatDeniesARequestDoesNotPass(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 1)
	options := sentinels.Options()
	first, last := options.SentinelAddrs[0], options.SentinelAddrs[2]
	unknownPrimary := "could not determine which primary the Sentinel " + last + " names"
	for user, test := range map[string]struct{ sentinel, rule, want string }{
		"disabled":    {sentinel: last, rule: "off", want: unknownPrimary},
		"restricted":  {sentinel: last, rule: "-sentinel|get-master-addr-by-name", want: unknownPrimary},
		"cannot-list": {sentinel: first, rule: "-sentinel|sentinels", want: "only those in the URL were checked"},
	} {
		sentinels.PermitSentinelUser(user, "on", ">secret", "allchannels", "+@all")
		admin := newClient(t, &redis.Options{Addr: test.sentinel})
		must.Succeed(t, admin.ACLSetUser(t.Context(), user, test.rule).Err())
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			url := fmt.Sprintf("redis+sentinel://%s/%s?sentinel_username=%s&sentinel_password=secret", first, options.MasterName, user)
			examineURL(t, url).expect("topology", Warn, test.want, "on every Sentinel")
		})
	}
}
