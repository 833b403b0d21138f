package register

import "example.com/leaderelection/contract"

// A warning is a message for the operator, together with its kind.
type warning struct {
	text string
	kind contract.WarningKind
}

func (e Entry) warning() warning { return warning{e.Warning, e.WarningKind} }

// mostUrgent returns the first warning that is not empty. It returns one about maintenance only if
// there is no other, because such a warning can last for weeks, and would hide more urgent ones.
func mostUrgent(warnings ...warning) (string, contract.WarningKind) {
	var last warning
	for _, w := range warnings {
		if w.kind == contract.WarningMaintenance {
			last = w
		} else if w.text != "" {
			return w.text, w.kind
		}
	}
	return last.text, last.kind
}
