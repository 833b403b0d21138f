package serve

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// A busy pod has tens of thousands of sockets, and the sidecar has little memory. The functions in
// this file therefore read the socket tables and the descriptor directories in /proc piece by
// piece, instead of loading them whole.

// ownsConnection reports whether the process with the given PID holds the client's end of the
// request's connection. Only then does the exit of that process show that the application has
// stopped. Otherwise, the PID that the client reported could be from another container and name an
// unrelated process here, or it could belong to a shell whose loops and commands outlive it.
func ownsConnection(pid string, r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if _, parseErr := strconv.Atoi(pid); err != nil || parseErr != nil {
		return false
	}
	return holdsAny(pid, socketsWithPort("/proc/net/tcp", client.Port())) ||
		holdsAny(pid, socketsWithPort("/proc/net/tcp6", client.Port()))
}

// socketsWithPort returns the sockets in a table of the kernel that have the given local port, in
// the form of the links in /proc/PID/fd.
func socketsWithPort(table string, port uint16) (sockets []string) {
	file, err := os.Open(table)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	const localAddress, inode = 1, 9 // columns
	suffix := fmt.Appendf(nil, ":%04X", port)
	for rows := bufio.NewScanner(file); rows.Scan(); {
		if !bytes.Contains(rows.Bytes(), suffix) { // splitting every row would allocate
			continue
		}
		columns := strings.Fields(rows.Text())
		if len(columns) > inode && strings.HasSuffix(columns[localAddress], string(suffix)) {
			sockets = append(sockets, "socket:["+columns[inode]+"]")
		}
	}
	return sockets
}

// holdsAny reports whether the process has one of the files open.
func holdsAny(pid string, files []string) bool {
	if len(files) == 0 {
		return false
	}
	dir, err := os.Open("/proc/" + pid + "/fd")
	if err != nil {
		return false
	}
	defer func() { _ = dir.Close() }()
	for {
		descriptors, err := dir.Readdirnames(256)
		for _, descriptor := range descriptors {
			file, _ := os.Readlink(dir.Name() + "/" + descriptor)
			if slices.Contains(files, file) {
				return true
			}
		}
		if err != nil { // the end of the directory
			return false
		}
	}
}
