package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"sync"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"example.com/leaderelection/internal/checker"
)

// leases is a minimal in-memory API server for elections. Its watches never deliver events.
type leases struct {
	address string

	mu      sync.Mutex
	version int
	all     map[string]*coordination.Lease
	written map[string]time.Duration // the time of each Lease's last write
}

func startLeases(t *testing.T) *leases {
	l := &leases{all: map[string]*coordination.Lease{}, written: map[string]time.Duration{}}
	server := httptest.NewUnstartedServer(l)
	server.EnableHTTP2, server.Config.ErrorLog = true, slog.NewLogLogger(slog.DiscardHandler, 0)
	server.StartTLS()
	t.Cleanup(server.CloseClientConnections)
	l.address = server.Listener.Addr().String()
	return l
}

func (l *leases) renewed(name string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.written[name]
}

func (l *leases) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Query().Has("watch") {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	lease := l.all[path.Base(r.URL.Path)]
	if r.Method != http.MethodGet {
		body, _ := io.ReadAll(r.Body)
		object, _, err := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil)
		sent, ok := object.(*coordination.Lease)
		if !ok {
			http.Error(w, fmt.Sprint(err), http.StatusBadRequest)
			return
		}
		if now := l.all[sent.Name]; now != nil && now.ResourceVersion != sent.ResourceVersion {
			http.Error(w, "it has been modified", http.StatusConflict)
			return
		}
		l.version++
		sent.ResourceVersion = strconv.Itoa(l.version)
		l.all[sent.Name], lease = sent, sent
		l.written[sent.Name] = checker.Now()
	}
	if lease == nil {
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(lease)
}
