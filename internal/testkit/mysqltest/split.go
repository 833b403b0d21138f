//go:build unix

package mysqltest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"regexp"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// SplitReads starts a proxy that sends plain SELECTs to reader and everything else to writer, and
// returns its address. The user must have no password, because both servers get the same login.
func SplitReads(t testing.TB, writer, reader *Server) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go split(client, writer.Addr(), reader.Addr())
		}
	}()
	return listener.Addr().String()
}

// split serves one client until it disconnects.
func split(client net.Conn, writerAddr, readerAddr string) {
	defer func() { _ = client.Close() }()
	writer, err := net.Dial("tcp", writerAddr)
	if err != nil {
		return
	}
	defer func() { _ = writer.Close() }()
	reader, err := net.Dial("tcp", readerAddr)
	if err != nil {
		return
	}
	defer func() { _ = reader.Close() }()

	go func() { _, _ = io.Copy(client, writer) }()
	err = errors.Join(
		copyPacket(io.Discard, reader),                     // the greeting
		copyPacket(io.MultiWriter(writer, reader), client), // the login
		copyPacket(io.Discard, reader),                     // its confirmation
	)
	go func() { _, _ = io.Copy(client, reader) }()
	var request bytes.Buffer
	for err == nil && copyPacket(&request, client) == nil {
		server := writer
		if isPlainSelect(request.Bytes()[headerSize:]) {
			server = reader
		}
		_, err = request.WriteTo(server)
	}
}

func isPlainSelect(payload []byte) bool {
	const query = "\x03"
	return bytes.HasPrefix(payload, []byte(query)) && selects.Match(payload[1:]) && !bytes.HasSuffix(payload, []byte("FOR UPDATE"))
}

var selects = regexp.MustCompile(`^(/\*[^/]*\*/|\s)*SELECT`)

// headerSize covers a packet's length, in three bytes, and its sequence number.
const headerSize = 4

func copyPacket(to io.Writer, from io.Reader) error {
	var header [headerSize]byte
	if _, err := io.ReadFull(io.TeeReader(from, to), header[:]); err != nil {
		return err
	}
	_, err := io.CopyN(to, from, int64(header[0])|int64(header[1])<<8|int64(header[2])<<16)
	return err
}
