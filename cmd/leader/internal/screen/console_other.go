//go:build !windows

package screen

import "os"

func enableEscapeSequences(*os.File) bool { return true }
