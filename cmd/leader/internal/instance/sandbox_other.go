//go:build !linux

package instance

import "example.com/leaderelection/cmd/leader/internal/stores"

// checkSandbox does nothing, because only Linux has seccomp filters.
func checkSandbox(stores.Store) error { return nil }
