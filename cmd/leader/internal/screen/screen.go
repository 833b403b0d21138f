// Package screen provides colored text and full-screen views for terminals.
package screen

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"time"

	"golang.org/x/term"
)

// Color is an ANSI text color or style.
type Color string

// The available colors and styles.
const (
	Bold   Color = "1"
	Red    Color = "31"
	Green  Color = "32"
	Yellow Color = "33"
	Gray   Color = "90"
)

// Paint wraps text in the escape sequences that display it in color c.
func (c Color) Paint(text string) string { return "\x1b[" + string(c) + "m" + text + "\x1b[m" }

// Width returns the width of the terminal w in columns. ok is false if w is not a terminal, or is a
// dumb terminal without cursor control. On Windows, it turns on the console's escape sequences.
func Width(w io.Writer) (width int, ok bool) {
	file, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) || os.Getenv("TERM") == "dumb" || !enableEscapeSequences(file) {
		return 0, false
	}
	width, _, err := term.GetSize(int(file.Fd()))
	return width, err == nil
}

// TextWidth returns the column at which to wrap text written to w: the terminal's width, clamped to
// between 50 and 120, or 80 if w is not a terminal.
func TextWidth(w io.Writer) int {
	width, ok := Width(w)
	if !ok {
		return 80
	}
	return min(max(width, 50), 120)
}

const (
	// enterFullScreen switches to the alternate screen, hides the cursor and disables line
	// wrapping. leaveFullScreen undoes that.
	enterFullScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveFullScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// A View is the content of a whole terminal.
type View struct {
	Lines    func(width, height int) []string
	Interval time.Duration   // the longest time between two redraws
	Changed  <-chan struct{} // requests a redraw; can be nil
}

// Show runs work and, until work returns, keeps redrawing the terminal with view. It cancels work's
// context when the user presses q, Esc or Ctrl-C.
func Show(ctx context.Context, terminal *os.File, view View, work func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	workErr := make(chan error, 1)
	go func() { defer stop(); workErr <- work(ctx) }()
	err := draw(ctx, stop, terminal, view)
	stop()
	return errors.Join(<-workErr, err)
}

func draw(ctx context.Context, stop func(), terminal *os.File, view View) error {
	if stdin := int(os.Stdin.Fd()); term.IsTerminal(stdin) {
		oldState, err := term.MakeRaw(stdin)
		if err != nil {
			return err
		}
		defer func() { _ = term.Restore(stdin, oldState) }()
		go awaitQuit(stop)
	}
	defer func() { _, _ = io.WriteString(terminal, leaveFullScreen) }()
	if _, err := io.WriteString(terminal, enterFullScreen); err != nil {
		return err
	}
	resized := make(chan os.Signal, 1)
	notifyOfResize(resized)
	defer signal.Stop(resized)
	for {
		width, height, err := term.GetSize(int(terminal.Fd()))
		if err != nil {
			return err
		}
		all := view.Lines(width, height)
		frame := strings.Join(all[:min(len(all), height)], "\x1b[K\r\n") // clear the rest of each line
		if _, err := io.WriteString(terminal, "\x1b[H"+frame+"\x1b[J"); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-resized:
		case <-view.Changed:
		case <-time.After(view.Interval):
		}
	}
}

// awaitQuit reads standard input and calls stop when the user presses a quit key. It must handle
// Ctrl-C itself, because a terminal in raw mode does not generate SIGINT.
func awaitQuit(stop func()) {
	const ctrlC, escape = 3, 27
	for key := make([]byte, 1); ; {
		if _, err := os.Stdin.Read(key); err != nil || key[0] == 'q' || key[0] == ctrlC || key[0] == escape {
			stop()
			return
		}
	}
}
