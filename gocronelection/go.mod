// This is a separate module so that users of the library don't depend on gocron.
module example.com/leaderelection/gocronelection

go 1.26.0

require (
	example.com/leaderelection v0.0.0
	github.com/go-co-op/gocron/v2 v2.23.2
	github.com/google/uuid v1.6.0
	github.com/jonboulle/clockwork v0.5.0
	go.uber.org/goleak v1.3.0
)

require github.com/robfig/cron/v3 v3.0.1

replace example.com/leaderelection => ..
