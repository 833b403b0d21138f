package kubernetesstore

import (
	"time"

	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/register"
)

// The election record is stored in an annotation of the Lease. The Lease's spec mirrors the record
// for client-go and for people who inspect the Lease.

const annotation = "leaderelection/record"

// addressAnnotation publishes the leader's address for people and programs that need to find the
// leader. Elections never read it.
const addressAnnotation = "leaderelection/address"

// quarantineHolder is the placeholder written to the Lease's holder identity during a quarantine,
// that is, while a leader that the Lease has no record of may still be running. Without a
// placeholder, client-go would immediately take the Lease.
const quarantineHolder = "(nobody: an old leader may still run)"

// value is the content of the annotation: the last change, with a random Version.
type value struct {
	register.Change

	// Renewed and Transitions are the RenewTime and LeaseTransitions that an election most recently
	// wrote to the Lease's spec. They are written whenever a change restarts the record's durations
	// (see [register.Change.Stamped]), as a renewal does.
	Renewed     time.Time
	Transitions int32

	History []storedEvent // oldest first

	// Created reports whether this package created the Lease object. If it is false, the Lease
	// belongs to the user, and this package never deletes it.
	Created bool `json:",omitempty"`
}

func (v value) holder() string {
	switch {
	case v.Claim != "":
		return v.Holder
	case v.Quarantine > 0:
		return quarantineHolder
	default:
		return ""
	}
}

// matchesSpec reports whether the Lease's spec is still the one that was written together with the
// annotation v. The two can differ because client-go changes the spec, but not the annotation, when
// it takes over a Lease.
func (v value) matchesSpec(spec coordination.LeaseSpec) bool {
	holder := valueOf(spec.HolderIdentity)
	if holder == "" && v.Claim != "" {
		// The holder was cleared. If LeaseTransitions has not increased, there was no takeover: a
		// client-go elector released a lease that it had already lost, which is possible because
		// client-go does not check the holder first. The lease is then still ours.
		return valueOf(spec.LeaseTransitions) <= v.Transitions
	}
	// Every program that takes a Lease sets RenewTime, so a missing value was removed by hand.
	return holder == v.holder() && (spec.RenewTime == nil || spec.RenewTime.Time.Equal(v.Renewed))
}

// applyChange updates the Kubernetes Lease object in memory to reflect change. If foreign is true,
// a program that does not use this library holds the Lease, and the Lease's spec is left unchanged.
func applyChange(lease *coordination.Lease, last value, change register.Change, foreign bool) error {
	next := value{change, last.Renewed, last.Transitions, last.History, last.Created}
	next.appendHistory(change.Events)
	spec, holder := &lease.Spec, next.holder()
	if change.Stamped && !foreign {
		next.Renewed = time.Now().Truncate(time.Microsecond)
		next.Transitions = valueOf(spec.LeaseTransitions)
		if change.Claim != "" && change.Claim != last.Claim {
			next.Transitions++
		}
		// client-go compares renewal times in whole seconds, so it misses a second renewal within
		// the same second. Add one second to the duration to compensate.
		seconds := int32((max(change.Lease, change.Quarantine) + 2*time.Second - 1) / time.Second)
		*spec = coordination.LeaseSpec{
			HolderIdentity: &holder, LeaseDurationSeconds: &seconds, LeaseTransitions: &next.Transitions,
			AcquireTime: &meta.MicroTime{Time: change.Since}, RenewTime: &meta.MicroTime{Time: next.Renewed},
		}
	} else if last.matchesSpec(*spec) && spec.HolderIdentity != nil {
		spec.HolderIdentity = &holder
	}
	if change.Forgets {
		next.History = nil
	}
	delete(lease.Annotations, addressAnnotation)
	if change.Forgets && change.Keep == 0 {
		delete(lease.Annotations, annotation)
		return nil
	}
	if change.Claim != "" && change.Address != "" {
		meta.SetMetaDataAnnotation(&lease.ObjectMeta, addressAnnotation, change.Address)
	}
	return setAnnotation(lease, next)
}

// setAnnotation stores v in the Lease. It drops the oldest events if Kubernetes would otherwise
// reject the Lease for its size, because the history would then block every later write.
func setAnnotation(lease *coordination.Lease, v value) error {
	for {
		text, err := register.Marshal(v)
		meta.SetMetaDataAnnotation(&lease.ObjectMeta, annotation, string(text))
		if len(v.History) == 0 || validation.ValidateAnnotationsSize(lease.Annotations) == nil {
			return err
		}
		v.History = v.History[1:]
	}
}
