package redisstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m, 16) }
