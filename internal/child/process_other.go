//go:build !linux

package child

import "os/exec"

// killWithParentThread does nothing, because only Linux supports a parent-death signal. On other
// systems, a test binary that is killed leaves its servers running.
func killWithParentThread(*exec.Cmd) {}
