package keyname

import (
	"context"
	"strings"
	"testing"

	"example.com/leaderelection/contract"
)

func TestOddNames(t *testing.T) {
	t.Parallel()
	for name, oddity := range map[string]string{
		"café au lait\n":         "ends in a line break",
		"café au lait\r\n":       "ends in a line break",
		"café au lait\r":         `ends in a Windows line break (\r)`,
		" café au lait":          "starts with a space",
		`"café au lait"`:         "is in quotes",
		`'café au lait '`:        "is in quotes",
		"\ufeffcafé au lait":     "starts with a byte-order mark",
		"café\u00a0au lait":      "has a no-break space in it",
		"café au\tlait":          "has a tab in it",
		"ca\u200bfé au lait":     "has the invisible character U+200B in it",
		"\"\ufeffcafé au lait\"": "is in quotes",
		"cafe\u0301 au lait":     "has the letter é encoded as two characters",
	} {
		if plain, got := normalize(name); plain != "café au lait" || got != oddity {
			t.Errorf("normalize(%+q) = %+q, %q; want \"café au lait\", %q", name, plain, got, oddity)
		}
	}
}

func TestPlainNames(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"service:leader:lock", "nightly report", `the "big" one`, "{}", "*", "ü/ö?#%", "'", `"a" or "b"`, `"a"b`, `a"b"`, "caf\xe9",
		"отчёт", "日本　語", "หน้าที่", "हिन्दी", "क्\u200dष", "می\u200cخواهم", "👩\u200d💻", "ọ̀nà",
	} {
		if plain, oddity := normalize(name); plain != name || oddity != "" {
			t.Errorf("normalize(%+q) = %+q, %q; want it unchanged", name, plain, oddity)
		}
	}
}

func TestInvisibleCharacters(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"é\x01é", "é\u00adé", "é\u202eé", "é\u2060é", "a\u200cé", "é\u200ca"} {
		if plain, _ := normalize(name); len([]rune(plain)) != 2 {
			t.Errorf("normalize(%+q) = %+q, want the invisible character removed", name, plain)
		}
	}
}

// A file that is passed as the name by mistake must not exhaust the stack or the heap.
func TestHugeNames(t *testing.T) {
	blanks := strings.Repeat("\t", 1<<16)
	for _, name := range []string{blanks, blanks + "a", "a" + blanks + "a\n"} {
		var got Name
		allocations := testing.AllocsPerRun(1, func() { got = Inspect(name, "default") })
		if !got.IsOdd() || allocations > 100 {
			t.Errorf("%.5q…: got IsOdd = %v after %v allocations, want true after at most 100", name, got.IsOdd(), allocations)
		}
	}
}

// stubStore returns one fixed state for the odd name and another for the plain name.
type stubStore struct {
	contract.Store
	odd, plain contract.State
	err        error // for the plain name
}

func (s stubStore) Read(_ context.Context, c contract.Candidate) (contract.State, error) {
	if c.Key == "jobs" {
		return s.plain, s.err
	}
	return s.odd, nil
}

func TestExistingElectionsMayKeepAnOddName(t *testing.T) {
	t.Parallel()
	used, other := contract.State{Term: 1}, contract.State{Leader: &contract.Leader{InstanceID: "a program without terms"}}
	for when, store := range map[string]stubStore{
		"the odd name has had a leader":        {odd: used},
		"the odd name is in quarantine":        {odd: contract.State{TTL: 1}},
		"another program holds the odd name":   {odd: other},
		"another program holds the plain name": {odd: used, plain: other},
		"the plain name cannot be read":        {odd: used, err: &contract.ConfigurationError{}},
	} {
		if err := Inspect("jobs\n", "").Check(t.Context(), store, contract.Candidate{}, true); err != nil {
			t.Errorf("%s: Check = %v, want nil", when, err)
		}
	}
}
