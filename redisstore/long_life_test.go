package redisstore

import (
	"testing"

	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	aging := redistest.StartAging(t)
	database := redisregister.New(&server{client: aging.Client(t)})
	storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: database, Age: aging.Age, Names: aging.Keys})
}
