package servertest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"testing"
)

// reserved holds the UDP sockets with which FreePort keeps other callers from getting the same
// port. Without a reference, the garbage collector would close those sockets.
var reserved sync.Map

// FreePort returns an unused TCP port on the loopback address. It panics if it finds none.
//
// The port is outside the ephemeral range (32768 and up on Linux), because tests bind ephemeral
// ports all the time and could take it before its server starts or while the server is down. No
// other call, in this process or another, returns the same port until this process exits. To ensure
// that, FreePort keeps the UDP port with the same number open, which no test server needs.
func FreePort() int {
	var err error
	for range 100 {
		port := 10_000 + rand.IntN(20_000)
		address := fmt.Sprint("127.0.0.1:", port)
		var reservation net.PacketConn
		reservation, err = net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		var listener net.Listener
		listener, err = net.Listen("tcp", address)
		if err == nil {
			_ = listener.Close()
			reserved.Store(port, reservation)
			return port
		}
		_ = reservation.Close()
	}
	panic(err) // tests cannot run without a port
}

// FreeAddress returns a loopback host:port address with a port from [FreePort].
func FreeAddress() string { return fmt.Sprint("127.0.0.1:", FreePort()) }

// Dir returns a temporary directory for a server's files, in /dev/shm if that has enough space. A
// busy disk can stall servers for seconds, after which a Sentinel or Cluster node does nothing for
// 30 seconds (TILT mode). Docker's default /dev/shm of 64 MB is too small.
func Dir(t testing.TB) string {
	if os.Getenv("TMPDIR") != "" || !hasSharedMemory() { // respect an explicit TMPDIR
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "child") //nolint:usetesting // t.TempDir cannot choose the file system
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
