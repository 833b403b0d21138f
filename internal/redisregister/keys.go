package redisregister

import (
	"regexp"
	"strconv"
	"strings"
)

// Names holds the names of an election's keys and channels. They are derived from its RedisKeyName
// so that they all hash to the same Cluster slot, because a script can access keys in only one slot
// (F20 in docs/design/failures.md).
type Names struct {
	Lock       string // RedisKeyName itself
	Record     string
	Copy       string // a copy of the record
	History    string
	Candidates string
	Events     string // a Pub/Sub channel
}

// NamesOf returns the key and channel names of the election whose RedisKeyName is lock.
func NamesOf(lock string) Names {
	base := keyPrefix(lock)
	return Names{
		Lock:       lock,
		Record:     base + RecordSuffix,
		Copy:       base + ":copy",
		History:    base + ":history",
		Candidates: base + ":candidates",
		Events:     base + ":events",
	}
}

// Keys returns the keys in the order that the scripts expect.
func (n Names) Keys() []string { return []string{n.Lock, n.Record, n.Copy, n.History, n.Candidates} }

// Channel returns the channel that notifies the candidate with the given id. An empty id selects
// the channel for watchers, which receives all events.
func (n Names) Channel(id string) string {
	if id == "" {
		return n.Events
	}
	return n.Events + ":" + id
}

// keyPrefix returns the prefix of the names that are derived from lock. There are three cases:
//
//   - A plain name becomes the hash tag: "{app}:record" is in the same slot as "app".
//   - A name that already has a hash tag, such as "{app}:lock", is used unchanged, because a suffix
//     does not affect its slot. However, "{app}" would then share its keys with "app", so a name
//     that ends with a brace gets a second one: "{app}}:record".
//   - Names such as "", "a}b" and "{}" cannot be used as a hash tag, because Redis ends a tag at
//     the first closing brace and ignores an empty tag. They are tagged with a number that hashes
//     to the same slot: "{7}a}b-}:record". The final brace distinguishes this from the keys of an
//     election named "{7}a}b".
func keyPrefix(lock string) string {
	if hashTag(lock) != lock {
		if strings.HasSuffix(lock, "}") {
			return lock + "}"
		}
		return lock
	}
	if lock != "" && !strings.Contains(lock, "}") {
		return "{" + lock + "}"
	}
	for slot, n := SlotOf(lock), 0; ; n++ {
		if tag := strconv.Itoa(n); SlotOf(tag) == slot {
			return "{" + tag + "}" + lock + "-}"
		}
	}
}

// hashTag returns the part of key that determines its slot, as defined by the Redis Cluster
// specification.
func hashTag(key string) string {
	if _, after, found := strings.Cut(key, "{"); found {
		if tag, _, closed := strings.Cut(after, "}"); closed && tag != "" {
			return tag
		}
	}
	return key
}

// Slots is the number of hash slots in a Redis Cluster.
const Slots = 16384

// SlotOf returns a key's Cluster slot.
func SlotOf(key string) int { return int(crc16(hashTag(key)) % Slots) }

// crc16 computes CRC-16/XMODEM, the hash that Redis Cluster applies to keys.
func crc16(s string) uint16 {
	var crc uint16
	for i := range len(s) {
		crc ^= uint16(s[i]) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return crc
}

// RecordSuffix is the suffix of the key that holds an election's record.
const RecordSuffix = ":record"

// recordHeader matches the start of a stored record: the four header fields (see HEADER in
// swap.lua), then the leader's InstanceID, if any, and then the opening brace of the record's JSON.
var recordHeader = regexp.MustCompile(`^\S+ \S+ \d+ \d+ [^{]*\{`)

// HasRecordHeader reports whether a value from Redis starts like an election's record.
func HasRecordHeader(value any) bool {
	text, _ := value.(string)
	return recordHeader.MatchString(text)
}

// ElectionOf returns the name of the election whose record is stored under the given key. It
// reports false if the key is not the record key of any election name.
func ElectionOf(record string) (lock string, ok bool) {
	base, ok := strings.CutSuffix(record, RecordSuffix)
	if !ok {
		return "", false
	}
	names := []string{base, strings.TrimSuffix(base, "}")}
	if inner, ok := strings.CutPrefix(names[1], "{"); ok {
		names = append(names, inner) // "{app}"
		if _, tagged, ok := strings.Cut(inner, "}"); ok {
			names = append(names, strings.TrimSuffix(tagged, "-")) // "{7}a}b-}"
		}
	}
	for _, name := range names {
		if keyPrefix(name) == base {
			return name, true
		}
	}
	return "", false
}
