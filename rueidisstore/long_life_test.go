package rueidisstore

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	aging := redistest.StartAging(t)
	database := redisregister.New(&server{client: connect(t, rueidis.ClientOption{InitAddress: []string{aging.Addr()}})})
	storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: database, Age: aging.Age, Names: aging.Keys})
}
