package examples_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/go-logr/logr"
	"github.com/rs/zerolog"
	"github.com/sirupsen/logrus"
	"go.uber.org/zap"
	"go.uber.org/zap/exp/zapslog"
	"go.uber.org/zap/zapcore"
	"k8s.io/klog/v2"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// logged is a log buffer that is safe for concurrent use.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(text)
}

func (l *logged) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// The logger adapters are the ones shown in docs/reference/leader.md.
func TestLogsReachTheProgramsLogger(t *testing.T) {
	for name, to := range map[string]func(*logged) *slog.Logger{
		"zap": func(log *logged) *slog.Logger {
			logger := zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(log), zap.InfoLevel))
			return slog.New(zapslog.NewHandler(logger.Core()))
		},
		"zerolog": func(log *logged) *slog.Logger {
			logger := zerolog.New(log)
			return slog.New(zerolog.NewSlogHandler(logger))
		},
		"klog": func(log *logged) *slog.Logger {
			klog.LogToStderr(false)
			klog.SetOutput(log)
			return slog.New(logr.ToSlogHandler(klog.Background()))
		},
		"logrus": func(log *logged) *slog.Logger {
			logger := logrus.New()
			logger.SetOutput(log)
			writer := logger.Writer()
			t.Cleanup(func() { _ = writer.Close() })
			return slog.New(slog.NewTextHandler(writer, nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := new(logged)
			election, err := leaderelection.New(memstore.New(), nil, leaderelection.WithLogger(to(log)))
			must.Succeed(t, err)
			term, err := leaderelection.Acquire(t.Context(), election)
			must.Succeed(t, err)
			must.Be(t, term.Release(), nil)
			klog.Flush()
			await.That(t, "the release in the log", func() bool { return strings.Contains(log.String(), "released the lease") })
		})
	}
}
