package kubernetesstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/register"
)

const pageSize = 200

var _ register.Pager = (*kubernetes)(nil)

// List implements [register.Lister].
func (k *kubernetes) List(ctx context.Context, _ time.Duration) (map[string]register.Record, error) {
	all, _, err := k.list(ctx, meta.ListOptions{})
	return all, err
}

// ListPage implements [register.Pager]. The cursor is the API server's continue token.
func (k *kubernetes) ListPage(ctx context.Context, _ time.Duration, cursor string) (map[string]register.Record, string, error) {
	page, next, err := k.list(ctx, meta.ListOptions{Limit: pageSize, Continue: cursor})
	// A token expires after about five minutes, and a cleanup can take longer. The error then
	// carries a new token, which continues from the same position in the current data.
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok && apierrors.IsResourceExpired(status) && status.ErrStatus.Continue != "" {
		return nil, status.ErrStatus.Continue, nil
	}
	return page, next, err
}

func (k *kubernetes) list(ctx context.Context, options meta.ListOptions) (page map[string]register.Record, next string, err error) {
	found, err := k.leases.List(ctx, options)
	if err != nil {
		return nil, "", fmt.Errorf("kubernetes: listing elections: %w", err)
	}
	page = map[string]register.Record{}
	for _, lease := range found.Items {
		text := lease.Annotations[annotation]
		if text == "" {
			continue
		}
		var last value
		if register.Unmarshal([]byte(text), &last) != nil {
			last.Record = register.Unreadable
		}
		page[lease.Name] = last.Record
	}
	return page, found.Continue, nil
}
