package report

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"example.com/leaderelection/internal/testkit/must"
)

func TestYAMLKeepsEveryCharacter(t *testing.T) {
	t.Parallel()
	characters := []rune("\u2028\u2029\ufeff\ufffd\ufffe\uffff😀\U0010ffff")
	for r := range rune(0x100) {
		characters = append(characters, r)
	}
	for _, r := range characters {
		want := `a\` + string(r) + "b"
		var out bytes.Buffer
		must.Succeed(t, AsYAML.Write(&out, want, nil))
		var got string
		if err := yaml.Unmarshal(out.Bytes(), &got); err != nil || got != want {
			t.Errorf("got %+q and error %v, want %+q", got, err, want)
		}
	}
}

// largestWrite is a buffer that records the size of its largest write.
type largestWrite struct {
	bytes.Buffer
	size int
}

func (w *largestWrite) Write(text []byte) (int, error) {
	w.size = max(w.size, len(text))
	return w.Buffer.Write(text)
}

func TestYAMLOfAListIsConvertedInSmallParts(t *testing.T) {
	t.Parallel()
	for _, length := range []int{0, 1, 100} {
		list := List{Elections: []Status{}}
		for i := range length {
			list.Elections = append(list.Elections, Status{
				Election:   fmt.Sprint("nightly: ", i),
				Warning:    strings.Repeat("folded words ", i%20),
				Error:      "two\nlines" + strings.Repeat("\n", i%3),
				Candidates: []Candidate{{ID: "web-1"}},
			})
		}
		var want bytes.Buffer
		must.Succeed(t, writeYAML(&want, "", list))

		var got largestWrite
		must.Succeed(t, AsYAML.Write(&got, list, nil))

		if got.String() != want.String() {
			t.Errorf("%d elections: got\n%s\nwant\n%s", length, &got, &want)
		}
		if got.size > 2000 {
			t.Errorf("%d elections: got %d bytes at once, want one election at a time", length, got.size)
		}
	}
}
