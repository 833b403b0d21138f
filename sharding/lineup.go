package sharding

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// lineup determines which two members bid for each shard. Members that have read the same record
// have the same lineup.
type lineup struct {
	plan      plan
	trusted   []string          // sorted; members that answer and are not on probation
	probation []string          // sorted; members that answer but may be in a crash loop
	failing   map[string]string // contract.Report.Failing by member, if it is not empty
}

func (l lineup) equal(other lineup) bool {
	return l.plan.Owners == other.plan.Owners && slices.Equal(l.plan.Members, other.plan.Members) &&
		slices.Equal(l.trusted, other.trusted) && slices.Equal(l.probation, other.probation) && maps.Equal(l.failing, other.failing)
}

// candidates returns the members that bid for a shard. The first has precedence, and the second is
// "" if there is only one member.
//
// The order is the owner, the standby, the other trusted members, and the members on probation.
// Members on which the shard's work fails come last, so that the work is still retried if it fails
// everywhere.
func (l lineup) candidates(shard int) (first, second string) {
	var healthy, failing []string
	consider := func(id string) (enough bool) {
		if isFailing(l.failing[id], shard) {
			failing = append(failing, id)
		} else {
			healthy = append(healthy, id)
		}
		return len(healthy) == 2
	}
	owner, standby := l.plan.assigned(shard)
	for _, id := range []string{owner, standby} {
		if _, trusted := slices.BinarySearch(l.trusted, id); trusted && consider(id) {
			return healthy[0], healthy[1]
		}
	}
	others := slices.DeleteFunc(slices.Clone(l.trusted), func(id string) bool { return id == owner || id == standby })
	for _, id := range slices.Concat(rotated(others, shard), rotated(l.probation, shard)) {
		if consider(id) {
			break
		}
	}
	all := slices.Concat(healthy, failing, []string{"", ""})
	return all[0], all[1]
}

// rotated returns ids in an order that depends on the shard. Over consecutive shards, every ID is
// first equally often, and is followed by each of the others in turn.
func rotated(ids []string, shard int) []string {
	if len(ids) < 2 {
		return ids
	}
	first := shard % len(ids)
	rest := slices.Concat(ids[first+1:], ids[:first])
	second := shard / len(ids) % len(rest)
	return slices.Concat(ids[first:first+1], rest[second:], rest[:second])
}

// role is a member's position in the lineup of a shard.
type role int

const (
	notCandidate role = iota
	secondCandidate
	firstCandidate
)

// duties is what a lineup means for one member.
type duties struct {
	roles map[int]role // by shard; omits notCandidate

	// The member monitors its neighbor: the next member in the order of IDs that is the first
	// candidate for any shard. However many of those members die, a survivor therefore monitors one
	// of the dead. neighbor is "" if there is no such member.
	neighbor       string
	neighborShards []int
}

func (l lineup) dutiesOf(self string, shards int) duties {
	d := duties{roles: map[int]role{}}
	firstFor := map[string][]int{}
	for shard := range shards {
		switch first, second := l.candidates(shard); self {
		case first:
			d.roles[shard] = firstCandidate
		case second:
			d.roles[shard] = secondCandidate
			fallthrough
		default:
			firstFor[first] = append(firstFor[first], shard)
		}
	}
	if others := slices.Sorted(maps.Keys(firstFor)); len(others) > 0 {
		next, _ := slices.BinarySearch(others, self)
		d.neighbor = others[next%len(others)]
		d.neighborShards = firstFor[d.neighbor]
	}
	return d
}

// A member lists at most maxFailing shards in its report, to keep the group's record small. With
// more, the fault most likely lies with the member, and it reports allFailing.
const (
	maxFailing = 8
	allFailing = "*"
)

// encodeFailing returns the contract.Report.Failing for the given shards.
func encodeFailing(shards []int) string {
	if len(shards) > maxFailing {
		return allFailing
	}
	numbers := make([]string, len(shards))
	for i, shard := range slices.Sorted(slices.Values(shards)) {
		numbers[i] = strconv.Itoa(shard)
	}
	return strings.Join(numbers, " ")
}

// isFailing reports whether a contract.Report.Failing includes the shard.
func isFailing(report string, shard int) bool {
	return report == allFailing || report != "" && slices.Contains(strings.Fields(report), strconv.Itoa(shard))
}
