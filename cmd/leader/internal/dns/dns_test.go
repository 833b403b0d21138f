package dns

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// losingFirstQuery returns a Resolver whose first query hangs until the test ends, so that only a
// repetition can succeed.
func losingFirstQuery(t *testing.T) *Resolver {
	var lost atomic.Bool
	return &Resolver{DialServer: func(context.Context, string, string) (net.Conn, error) {
		if !lost.Swap(true) {
			<-t.Context().Done()
		}
		client, server := net.Pipe()
		go answer(server)
		return client, nil
	}}
}

// answer responds to one query in the format of DNS over TCP. Every name has the address 127.0.0.1.
func answer(conn net.Conn) {
	defer conn.Close()
	query := make([]byte, 512)
	if _, err := conn.Read(query); err != nil {
		return
	}
	const headerEnd, typeA = 14, 1
	question := query[headerEnd : headerEnd+bytes.IndexByte(query[headerEnd:], 0)+5]
	response := slices.Concat(query[2:4], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question)
	if question[len(question)-3] == typeA {
		response[7] = 1 // the number of answers
		response = append(response, 0xc0, 12, 0, typeA, 0, 1, 0, 0, 0, 30, 0, 4, 127, 0, 0, 1)
	}
	_, _ = conn.Write(append([]byte{0, byte(len(response))}, response...))
}

func TestLostQueryIsRepeated(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	addresses, err := losingFirstQuery(t).LookupHost(ctx, "store.test.")
	if !slices.Equal(addresses, []string{"127.0.0.1"}) {
		t.Errorf("LookupHost returned %v and error %v, want 127.0.0.1", addresses, err)
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	conn, err := losingFirstQuery(t).Dialer(net.Dialer{})(ctx, "tcp", "store.test.:"+port)
	must.Succeed(t, err)
	must.Succeed(t, conn.Close())
}
