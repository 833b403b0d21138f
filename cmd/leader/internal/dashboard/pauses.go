package dashboard

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
)

// pauseID identifies the pause of one election. It includes the election, because people share names
// such as root@host. It is a hash, because a request can list thousands of pauses with long reasons.
func pauseID(election string, p *contract.Pause) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", election, p.By, p.Until.Unix()))
	return hex.EncodeToString(sum[:8])
}

// unknownAmong returns those of the pauses that the user does not know of.
func (req adminRequest) unknownAmong(pauses report.Pauses) report.Pauses {
	if req.KnownPauses == nil {
		return nil
	}
	known := map[string]bool{}
	for id := range strings.FieldsSeq(*req.KnownPauses) {
		known[id] = true
	}
	unknown := maps.Clone(pauses)
	maps.DeleteFunc(unknown, func(election string, p *contract.Pause) bool { return known[pauseID(election, p)] })
	return unknown
}

// secondQuestion is the response to a request that has met unknown pauses. It has their IDs, because
// the event stream may not have reported them yet.
type secondQuestion struct {
	Text   string   `json:"text"`
	Pauses []string `json:"pauses"`
}

// askAgain refuses the request, and names the pauses that the user must know of to repeat it.
func (req adminRequest) askAgain(w http.ResponseWriter, unknown report.Pauses, now time.Time) {
	format := "Nothing was resumed. %sTo end that too, choose Resume again."
	if req.Do == "pause" {
		format = "Nothing was paused. %sYour pause replaces any that ends sooner. To continue, choose Pause again."
	}
	question := secondQuestion{Text: fmt.Sprintf(format, unknown.Describe("The pause of %s is new: %s.\n", pageTime(now)))}
	for election, pause := range unknown {
		question.Pauses = append(question.Pauses, pauseID(election, pause))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusPreconditionFailed)
	_ = json.NewEncoder(w).Encode(question)
}

// pageTime writes a time as formatTime in page/format.js does: in UTC, and without today's date.
func pageTime(now time.Time) report.TimeFormat {
	today := now.UTC().Format(time.DateOnly)
	return func(t time.Time) string { return strings.TrimPrefix(t.UTC().Format(time.DateTime), today+" ") }
}
