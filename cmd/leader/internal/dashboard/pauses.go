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

// questionAbout returns what the user must confirm because the pauses are not those that the user
// knows of, or "".
func (req adminRequest) questionAbout(pauses report.Pauses, now time.Time) string {
	if req.KnownPauses == nil {
		return ""
	}
	known := map[string]bool{}
	for id := range strings.FieldsSeq(*req.KnownPauses) {
		known[id] = true
	}
	unknown := maps.Clone(pauses)
	maps.DeleteFunc(unknown, func(election string, p *contract.Pause) bool { return known[pauseID(election, p)] })
	news := unknown.Describe("The pause of %s is new: %s.\n", pageTime(now))
	switch {
	case req.Do == "resume" && news != "":
		return "Nothing was resumed. " + news + "To end that too, choose Resume again."
	case req.Do == "pause" && len(pauses) < len(known):
		return "Nothing was paused. An earlier pause has ended, so work may have started again.\n" + news + "To continue, choose Pause again."
	case req.Do == "pause" && news != "":
		return "Nothing was paused. " + news + "Your pause replaces any that ends sooner. To continue, choose Pause again."
	default:
		return ""
	}
}

// secondQuestion is the response to a request that has met other pauses than the known ones. It has
// the IDs of all current pauses, because the event stream may not have reported the change yet.
type secondQuestion struct {
	Text   string   `json:"text"`
	Pauses []string `json:"pauses"`
}

// askAgain refuses a request, and names the pauses that the user must know of to repeat it.
func askAgain(w http.ResponseWriter, text string, pauses report.Pauses) {
	question := secondQuestion{Text: text, Pauses: []string{}}
	for election, pause := range pauses {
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
