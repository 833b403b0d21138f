package mysqlstore_test

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/mysqlstore"
)

// No sql_mode or character set can change the meaning of an interpolated value.
func TestInterpolatedValuesAreEscaped(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		value := make([]byte, rng.IntN(20))
		for i := range value {
			value[i] = `'\"?x ab;`[rng.IntN(9)]
			if rng.IntN(5) == 0 {
				value[i] = byte(rng.IntN(256))
			}
		}
		got, isLast := strings.CutSuffix(mysqlstore.Interpolate("SELECT ?, ?", string(value), 7), ", 7")
		got, isFirst := strings.CutPrefix(got, "SELECT _binary ")
		inside, isQuoted := strings.CutSuffix(strings.TrimPrefix(got, "x"), "'")
		inside, hasOpeningQuote := strings.CutPrefix(inside, "'")
		isPlain := !strings.ContainsAny(inside, `'\`) && strings.ToValidUTF8(inside, "") == inside
		if strings.HasPrefix(got, "x") {
			decoded, err := hex.DecodeString(inside)
			must.Succeed(t, err)
			inside = string(decoded)
		}
		if !isLast || !isFirst || !isQuoted || !hasOpeningQuote || !isPlain || inside != string(value) {
			t.Fatalf("%q was interpolated as %s, want a safely quoted literal with the same value", value, got)
		}
	}
}
