package instance

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"
)

// maxRequestLines is twice Apache's limit on header fields. net/http limits only the bytes of a
// header, and needs about 30 times as much memory if they form thousands of short fields.
const maxRequestLines = 200

var errTooManyLines = errors.New("the request has too many lines")

// lineLimitListener accepts connections that refuse a request of more than maxRequestLines.
type lineLimitListener struct{ *net.TCPListener }

func (l lineLimitListener) Accept() (net.Conn, error) {
	conn, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	return &lineLimitConn{TCPConn: conn}, nil
}

type lineLimitConn struct {
	*net.TCPConn
	lines atomic.Int64 // read since the last response
}

func (c *lineLimitConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if c.lines.Add(int64(bytes.Count(p[:n], []byte("\n")))) > maxRequestLines {
		return 0, errTooManyLines
	}
	return n, err
}

func (c *lineLimitConn) Write(p []byte) (int, error) {
	c.lines.Store(0)
	return c.TCPConn.Write(p)
}
