//go:build linux || darwin

package kubernetesstore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"example.com/leaderelection/internal/testkit/must"
)

// fakeAPI is a minimal in-memory API server, with Leases and resource versions, for machines without
// a real one.
type fakeAPI struct {
	client.LeaseInterface // nil, so methods that memory does not implement panic

	mu      sync.Mutex
	version int
	leases  map[string]*coordination.Lease
	changes *watch.Broadcaster
}

func newFakeAPI(t testing.TB) *fakeAPI {
	t.Helper()
	m := &fakeAPI{leases: map[string]*coordination.Lease{}, changes: watch.NewBroadcaster(1000, watch.WaitIfChannelFull)}
	t.Cleanup(m.changes.Shutdown)
	return m
}

// Leases lets the fake server act as the client for a namespace.
func (a *fakeAPI) Leases(string) client.LeaseInterface { return a }

var resource = schema.GroupResource{Group: "coordination.k8s.io", Resource: "leases"}

func (a *fakeAPI) Get(ctx context.Context, name string, _ meta.GetOptions) (*coordination.Lease, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.leases[name] == nil {
		return nil, apierrors.NewNotFound(resource, name)
	}
	return a.leases[name].DeepCopy(), ctx.Err()
}

// List uses the last name of a page as the continue token.
func (a *fakeAPI) List(ctx context.Context, options meta.ListOptions) (*coordination.LeaseList, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	page := new(coordination.LeaseList)
	for _, name := range slices.Sorted(maps.Keys(a.leases)) {
		if options.Limit > 0 && len(page.Items) == int(options.Limit) {
			page.Continue = page.Items[len(page.Items)-1].Name
			break
		}
		if name > options.Continue {
			page.Items = append(page.Items, *a.leases[name].DeepCopy())
		}
	}
	return page, ctx.Err()
}

func (a *fakeAPI) Create(ctx context.Context, lease *coordination.Lease, _ meta.CreateOptions) (*coordination.Lease, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.leases[lease.Name] != nil {
		return nil, apierrors.NewAlreadyExists(resource, lease.Name)
	}
	if err := validation.ValidateAnnotationsSize(lease.Annotations); err != nil {
		return nil, err
	}
	return a.put(watch.Added, lease), ctx.Err()
}

func (a *fakeAPI) Update(ctx context.Context, lease *coordination.Lease, _ meta.UpdateOptions) (*coordination.Lease, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := a.leases[lease.Name]; now == nil || now.ResourceVersion != lease.ResourceVersion {
		return nil, apierrors.NewConflict(resource, lease.Name, errors.New("it has been modified"))
	}
	if err := validation.ValidateAnnotationsSize(lease.Annotations); err != nil {
		return nil, err
	}
	return a.put(watch.Modified, lease), ctx.Err()
}

func (a *fakeAPI) Delete(ctx context.Context, name string, options meta.DeleteOptions) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := a.leases[name]; now == nil || now.ResourceVersion != *options.Preconditions.ResourceVersion {
		return apierrors.NewConflict(resource, name, errors.New("it has been modified"))
	}
	_ = a.changes.Action(watch.Deleted, a.leases[name].DeepCopy())
	delete(a.leases, name)
	return ctx.Err()
}

func (a *fakeAPI) put(what watch.EventType, lease *coordination.Lease) *coordination.Lease {
	a.version++
	lease = lease.DeepCopy()
	lease.ResourceVersion = strconv.Itoa(a.version)
	a.leases[lease.Name] = lease
	_ = a.changes.Action(what, lease.DeepCopy())
	return lease.DeepCopy()
}

func (a *fakeAPI) Watch(ctx context.Context, options meta.ListOptions) (watch.Interface, error) {
	all, err := a.changes.Watch()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, all.Stop)
	return watch.Filter(all, func(event watch.Event) (watch.Event, bool) {
		return event, options.FieldSelector == "metadata.name="+event.Object.(*coordination.Lease).Name
	}), nil
}

// edit modifies a Lease as kubectl edit would.
func (a *fakeAPI) edit(t testing.TB, name string, change func(*coordination.Lease)) {
	t.Helper()
	lease, err := a.Get(t.Context(), name, meta.GetOptions{})
	must.Succeed(t, err)
	change(lease)
	_, err = a.Update(t.Context(), lease, meta.UpdateOptions{})
	must.Succeed(t, err)
}

// hooked lets a test decide when a client's requests are executed, and how often.
type hooked struct {
	*fakeAPI
	hook func(request string, send func() (*coordination.Lease, error)) (*coordination.Lease, error)
}

func (h *hooked) Leases(string) client.LeaseInterface { return h }

func (h *hooked) Get(ctx context.Context, name string, options meta.GetOptions) (*coordination.Lease, error) {
	return h.hook("Get", func() (*coordination.Lease, error) { return h.fakeAPI.Get(ctx, name, options) })
}

func (h *hooked) Update(ctx context.Context, lease *coordination.Lease, options meta.UpdateOptions) (*coordination.Lease, error) {
	return h.hook("Update", func() (*coordination.Lease, error) { return h.fakeAPI.Update(ctx, lease, options) })
}

func sendNow(_ string, send func() (*coordination.Lease, error)) (*coordination.Lease, error) {
	return send()
}

// withDelay returns a client whose requests are delayed.
func withDelay(m *fakeAPI, takes func() time.Duration) *hooked {
	return &hooked{m, func(_ string, send func() (*coordination.Lease, error)) (*coordination.Lease, error) {
		time.Sleep(takes())
		return send()
	}}
}
