//go:build unix

package run

import (
	"net"
	"os"
)

// notifySocket receives the command's progress reports. It is a file, as under systemd, because
// many clients (Sidekiq and Puma among them) treat $NOTIFY_SOCKET as a path.
type notifySocket struct {
	*net.UnixConn
	files []string // to be removed, in this order; empty for an abstract socket
}

func (s notifySocket) close() {
	for _, file := range s.files {
		_ = os.Remove(file) // the guardian or the command may have removed it
	}
	_ = s.Close()
}
