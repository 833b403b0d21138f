//go:build linux || darwin

package etcdstore

import (
	"errors"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/register"
)

func TestF36UnparsableRecordIsAnError(t *testing.T) {
	t.Parallel()
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	for _, value := range []string{"", "x", "[]", `{"Term":"7"}`} {
		_, err := client.Put(t.Context(), recordKey("jobs"), value)
		must.Succeed(t, err)
		entry, err := (&etcd{client: client}).Load(t.Context(), "jobs", register.Requester{})
		if _, permanent := errors.AsType[*contract.ConfigurationError](err); !permanent {
			t.Errorf("value %q: got %+v, %v, want a ConfigurationError", value, entry, err)
		}
	}
}
