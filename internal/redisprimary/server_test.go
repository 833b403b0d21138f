package redisprimary

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

const info = "# Server\r\nrun_id:process\r\n# Stats\r\nsync_full:2\r\nsync_partial_ok:1\r\n# Replication\r\nrole:master\r\n" +
	"connected_slaves:4\r\n" +
	"slave0:ip=::1,port=6380,state=online,offset=7,lag=1\r\n" +
	"slave1:ip=10.0.0.2,port=6379,state=online,offset=7,lag=12,type=replica\r\n" +
	"slave2:ip=10.0.0.3,port=6379,state=wait_bgsave,offset=0,lag=5\r\n" +
	"slave3:ip=10.0.0.4,port=0,state=online,offset=0,lag=9\r\n" +
	"master_replid:b\r\nmaster_replid2:a\r\n"

func TestParseServer(t *testing.T) {
	want := Server{
		ID: "b", RunID: "process", IsPrimary: true, Predecessor: "a",
		Connected: 4, Syncs: 3, Lags: []time.Duration{second, 12 * second},
	}
	if got := ParseServer(info); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func FuzzParseServer(f *testing.F) {
	f.Add(info)
	f.Add("master_replid:a\r\nmaster_replid2:a\r\n")
	f.Add("master_replid:a\r\nmaster_replid2:000\r\nslave0:state=online,lag=99999999999999999999")
	f.Fuzz(func(t *testing.T, text string) {
		s := ParseServer(text)
		if s.Predecessor != "" && (s.Predecessor == s.ID || s.Predecessor == "000") {
			t.Errorf("got %+v, want no predecessor", s)
		}
		if online := strings.Count(text, "state=online"); len(s.Lags) > online {
			t.Errorf("got %d lags, want at most %d", len(s.Lags), online)
		}
	})
}
