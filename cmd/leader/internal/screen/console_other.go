//go:build !windows

package screen

import (
	"os"
	"os/signal"
	"syscall"
)

func enableEscapeSequences(*os.File) bool { return true }

func notifyOfResize(resized chan<- os.Signal) { signal.Notify(resized, syscall.SIGWINCH) }
