package screen

import (
	"os"

	"golang.org/x/sys/windows"
)

// enableEscapeSequences reports whether the console interprets escape sequences from now on. The
// classic console prints them as text by default.
func enableEscapeSequences(console *os.File) bool {
	handle, mode := windows.Handle(console.Fd()), uint32(0)
	return windows.GetConsoleMode(handle, &mode) == nil &&
		windows.SetConsoleMode(handle, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
}

// notifyOfResize does nothing, because Windows has no such signal. The next redraw has the new size.
func notifyOfResize(chan<- os.Signal) {}
