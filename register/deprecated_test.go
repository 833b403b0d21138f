package register_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

func TestDeprecatedWrappersApplyTheRules(t *testing.T) {
	preferred := bidOf("B")
	preferred.Priority = 1
	stepDown := contract.Order{Kind: contract.OrderStepDown, By: "operator"}
	afterFailures := with(released, func(e *register.Entry) {
		e.Failures = &register.Failures{Hosts: []string{""}, Repeated: true, Streak: 2, Term: e.Term}
	})
	for name, test := range map[string]struct {
		rule  register.Rule
		entry register.Entry
		want  contract.Verdict
		wrote string
	}{
		// A store that applies the rules itself cannot make a candidate wait after failed terms.
		"Acquire": {rule: register.Acquire(bidOf("B"), ""), entry: afterFailures, want: contract.Granted, wrote: "B leads in term 6, lease 10s"},
		"Follow":  {rule: register.Follow(preferred), entry: led, want: contract.Held, wrote: "B is preferred"},
		"Renew":   {rule: register.Renew(leaseOf("A", 5)), entry: led, want: contract.Granted, wrote: "A leads in term 5, lease 10s"},
		"Release": {rule: register.Release(leaseOf("A", 5), done, ""), entry: led, wrote: "term 5 ends: done, notifies followers"},
		"Read":    {rule: register.Read, entry: led, want: contract.Held},
		"Steer":   {rule: register.Steer(stepDown), entry: led, want: contract.Granted, wrote: "step-down by operator, notifies A"},
		"Forget":  {rule: register.Forget(false), entry: released, want: contract.Granted, wrote: "only term 5 is left"},
	} {
		expect(t, []ruleCase{{when: name, entry: test.entry, rule: register.RuleFunc(test.rule), want: test.want, writes: test.wrote}})
	}
}
