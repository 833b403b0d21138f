package rueidisstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/rueidis"
)

// server is Redis as rueidis reaches it.
type server struct {
	client rueidis.Client
}

// Check refuses a missing client. A client doesn't tell its options.
func (s *server) Check() error {
	if s.client == nil {
		return errors.New("rueidisstore: New needs a client: rueidis.NewClient(options), for one")
	}
	return nil
}

// Eval executes a script. rueidis ends each call when its time is over, so no store is stalled.
func (s *server) Eval(ctx context.Context, e redisregister.Eval) (reply any, err error) {
	err = untilConnected(ctx, func() error {
		reply, err = replyOf(s.client.Do(ctx, script(s.client, e)))
		return err
	})
	return reply, s.markIfClosed(ctx, err)
}

// maxSent is how often a script is sent at most: by default, rueidis has up to four
// connections to a server, and takes any of them.
const maxSent = 5

// untilConnected sends a script again if its connection was closed since its last use. A
// restart closes all of them, and rueidis looks only once a second. By itself, rueidis doesn't
// send again what may write, except with ConnLifetime, or if a Cluster's node has not executed it
// (MOVED, ASK). If Redis has executed the script already, it notices the repetition (F07).
func untilConnected(ctx context.Context, send func() error) (err error) {
	for range maxSent {
		err = send()
		closed := errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || dialerr.IsHungUp(err)
		if !closed || ctx.Err() != nil {
			break
		}
	}
	return err
}

func replyOf(result rueidis.RedisResult) (any, error) {
	reply, err := result.ToAny()
	return reply, asRedisPutsIt(err)
}

// asRedisPutsIt puts ERR back before an error's text, where rueidis has removed it:
// redisregister.Classify looks for it. An error without ERR begins with another code, a word in
// capitals. AUTH is a command, and no code.
func asRedisPutsIt(err error) error {
	var answer *rueidis.RedisError
	if !errors.As(err, &answer) || answer.IsNil() {
		return err
	}
	first, _, _ := strings.Cut(answer.Error(), " ")
	if first != "AUTH" && first == strings.ToUpper(first) {
		return err
	}
	return fmt.Errorf("ERR %w", err)
}

func script(on rueidis.CommandClient, e redisregister.Eval) rueidis.Completed {
	name := "EVAL"
	if e.ByHash {
		name = "EVALSHA"
	}
	return on.B().Arbitrary(name, e.Script, strconv.Itoa(len(e.Keys))).Keys(e.Keys...).Args(e.Args...).Build()
}

// Get reads a key.
func (s *server) Get(ctx context.Context, key string) ([]byte, error) {
	return s.client.Do(ctx, s.client.B().Get().Key(key).Build()).AsBytes()
}
