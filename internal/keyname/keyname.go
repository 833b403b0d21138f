// Package keyname guards against election names that contain invisible characters.
//
// A name may have a character that one doesn't see: the line break of a Secret, the quotes that docker
// run --env-file keeps. To a store, that is another election than the plain name, and both would have a
// leader. So an instance under an odd name looks after the plain one. Who has the plain name, asks nobody.
//
//   - No election begins under an odd name: at first contact, the store must have a record of it. Instances
//     that have shared the name since before this rule thus go on, with a warning.
//   - Nobody is elected under it while somebody leads under the plain name. That is asked before each bid,
//     since the plain name may come into use long after the first.
//   - A leader under it looks with each heartbeat, and steps down for one under the plain name: they may have
//     begun at the same moment. The run of a job goes on, since one that is stopped would begin again.
//
// A program without this library counts for nothing there: it may keep anything under the plain name.
package keyname

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"example.com/leaderelection/contract"
)

// Name says what is odd about the name of an election. The zero value is that of a plain name.
type Name struct {
	Plain  string // what people take it for
	oddity string // such as "ends in a line break"
}

// Of finds out what is odd about a name. Spaces and the letters of any language are not. empty is
// the name that an empty one stands for.
func Of(name, empty string) Name {
	plain, oddity := plainly(name)
	if oddity == "" {
		return Name{}
	}
	return Name{cmp.Or(plain, empty), oddity}
}

// IsOdd reports whether people take it for another name.
func (n Name) IsOdd() bool { return n != Name{} }

func (n Name) String() string {
	return fmt.Sprintf("RedisKeyName %s, so it is another election than %q", n.oddity, n.Plain)
}

// refusal is for people who don't see the reason.
func (n Name) refusal(and string) error {
	return &contract.ConfigurationError{
		Problem: n.String() + and,
		Remedy:  "stop all instances that are set like this one, and then correct the name, since a rollout would make two leaders",
	}
}

// Check returns an error if the candidate may not bid under this name.
func (n Name) Check(ctx context.Context, store contract.Store, candidate contract.Candidate, isFirst bool) error {
	if !n.IsOdd() {
		return nil
	}
	if isFirst {
		found, err := store.Read(ctx, candidate)
		if err != nil {
			return err
		}
		if found.Term == 0 && found.TTL == 0 && found.Leader == nil {
			return n.refusal("")
		}
	}
	leader, err := n.PlainLeader(ctx, store)
	if leader != "" {
		err = n.refusal(", which " + leader + " leads")
	}
	return err
}

// PlainLeader returns who leads under the plain name, "" if nobody does.
func (n Name) PlainLeader(ctx context.Context, store contract.Store) (string, error) {
	found, err := store.Read(ctx, contract.Candidate{Key: n.Plain})
	switch _, permanent := errors.AsType[*contract.ConfigurationError](err); {
	case permanent: // it is no election, or one that is out of reach for whoever has our name
		return "", nil
	case err != nil || found.Leader == nil || found.Leader.Term == 0:
		return "", err
	default:
		return found.Leader.InstanceID, nil
	}
}

// plainly returns the plain form of a name, and the first thing that is odd about it, "" if nothing is.
func plainly(name string) (plain, oddity string) {
	first, begins := utf8.DecodeRuneInString(name)
	last, ends := utf8.DecodeLastRuneInString(name)
	switch {
	case name == "":
		return "", ""
	case isUnseen(last):
		plain, oddity = name[:len(name)-ends], "ends in "+inWords(last)
	case isUnseen(first):
		plain, oddity = name[begins:], "begins with "+inWords(first)
	case len(name) > 1 && first == last && (first == '"' || first == '\'') && strings.Count(name, string(first)) == 2:
		plain, oddity = name[1:len(name)-1], "is in quotes"
	default:
		plain, oddity = plainWithin(name)
	}
	if oddity != "" {
		plain, _ = plainly(plain)
	}
	return plain, oddity
}

// plainWithin is plainly for what is neither first nor last. It mends one thing.
func plainWithin(name string) (plain, oddity string) {
	before := utf8.RuneError
	for i, r := range name {
		_, size := utf8.DecodeRuneInString(name[i:])
		rest := name[i+size:]
		after, _ := utf8.DecodeRuneInString(rest)
		switch whole := compose(before, r); {
		case whole != 0:
			return name[:i-utf8.RuneLen(before)] + string(whole) + rest, fmt.Sprintf("has the letter %c as two characters", whole)
		case r == ' ', r == '\u3000', // spaces that one sees
			(r == '\u200c' || r == '\u200d') && before > unicode.MaxASCII && after > unicode.MaxASCII: // in Persian, in Hindi, in emojis
		case unicode.IsSpace(r):
			return name[:i] + " " + rest, "has " + inWords(r) + " in it"
		case isUnseen(r):
			return name[:i] + rest, "has " + inWords(r) + " in it"
		}
		before = r
	}
	return name, ""
}

// isUnseen reports whether one doesn't see the character at the end of a name.
func isUnseen(r rune) bool {
	return unicode.IsSpace(r) || unicode.IsControl(r) || r == '\u00ad' || r == '\ufeff' ||
		r >= '\u200b' && r <= '\u200f' || r >= '\u202a' && r <= '\u202e' || r >= '\u2060' && r <= '\u206f'
}

func inWords(r rune) string {
	known := map[rune]string{
		' ': "a space", '\t': "a tab", '\n': "a line break", '\r': `a line break of Windows (\r)`,
		'\u00a0': "a no-break space", '\ufeff': "a byte-order mark",
	}
	return cmp.Or(known[r], fmt.Sprintf("the invisible character %U", r))
}

// compose returns the one character for a letter and its accent, 0 if none is known.
func compose(letter, accent rune) rune {
	pairs := []rune(accented[accent])
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i] == letter {
			return pairs[i+1]
		}
	}
	return 0
}

// accented has, for each accent that may be a character of its own, letters without it and with it. They
// are those of Latin and Cyrillic scripts with one accent. All of them would take golang.org/x/text, and
// the root package needs the standard library only.
var accented = map[rune]string{
	'\u0300': "AÀEÈIÌOÒUÙaàeèiìoòuùЕЀИЍеѐиѝ",
	'\u0301': "AÁEÉIÍOÓUÚYÝaáeéiíoóuúyýCĆcćLĹlĺNŃnńRŔrŕSŚsśZŹzźГЃКЌгѓкќ",
	'\u0302': "AÂEÊIÎOÔUÛaâeêiîoôuûCĈcĉGĜgĝHĤhĥJĴjĵSŜsŝWŴwŵYŶyŷ",
	'\u0303': "AÃNÑOÕaãnñoõIĨiĩUŨuũ",
	'\u0304': "AĀaāEĒeēIĪiīOŌoōUŪuū",
	'\u0306': "AĂaăEĔeĕGĞgğIĬiĭOŎoŏUŬuŭУЎИЙийуў",
	'\u0307': "CĊcċEĖeėGĠgġIİZŻzż",
	'\u0308': "AÄEËIÏOÖUÜaäeëiïoöuüyÿYŸЕЁІЇеёії",
	'\u030a': "AÅaåUŮuů",
	'\u030b': "OŐoőUŰuű",
	'\u030c': "CČcčDĎdďEĚeěLĽlľNŇnňRŘrřSŠsšTŤtťZŽzž",
	'\u0327': "CÇcçGĢgģKĶkķLĻlļNŅnņRŖrŗSŞsşTŢtţ",
	'\u0328': "AĄaąEĘeęIĮiįUŲuų",
}
