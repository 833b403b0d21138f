//go:build unix

package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/run"
	"example.com/leaderelection/internal/testkit/jsontest"
)

// TestJSONOutputOfEachCommand in package e2e checks that the commands print these types.
func TestHelpListsEveryFieldOfTheOutput(t *testing.T) {
	outputs := map[string]any{
		"status": report.Status{}, "pause": report.Status{}, "resume": report.Status{}, "watch": report.Status{},
		"list": report.List{}, "history": report.History{}, "doctor": doctor.Diagnosis{}, "step-down": report.Handover{},
		"end-quarantine": report.QuarantineResult{}, "forget": report.ForgottenList{},
	}
	for _, cmd := range New().Commands() {
		name := cmd.Name()
		if hasFlag := cmd.Flags().Lookup("output") != nil; hasFlag != (outputs[name] != nil) {
			t.Fatalf("leader %s has --output: %t, but this test has the type %T for it", name, hasFlag, outputs[name])
		} else if !hasFlag {
			continue
		}
		var listed []string
		for _, term := range regexp.MustCompile(`(?m)^(.+)\n: `).FindAllStringSubmatch(cmd.Annotations[run.ManualAnnotation], -1) {
			listed = append(listed, strings.Split(term[1], ", ")...)
		}
		fields := jsontest.Leaves(outputs[name])
		if name == "list" { // its help names the array once
			for i := range fields {
				fields[i] = strings.TrimPrefix(fields[i], "elections[].")
			}
			fields = append(fields, "elections")
		}
		for _, field := range fields {
			if !slices.Contains(listed, field) {
				t.Errorf("leader help %s does not list the field %s: describe it in output.go", name, field)
			}
		}
		for _, field := range listed {
			if !slices.Contains(fields, field) {
				t.Errorf("leader help %s lists the field %s, which the output does not have", name, field)
			}
		}
	}
}
