package report

import (
	"bytes"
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
