//go:build unix

package cli

import (
	"os"
	"slices"
	"strings"
	"unsafe"
)

// hideSecrets overwrites the secret values of flags in the memory that ps shows to all users, as
// MySQL's clients do. It must be called before anything else has kept a part of os.Args, whose strings
// refer to that memory until hideSecrets replaces them with copies.
func hideSecrets() {
	shown := slices.Clone(os.Args)
	for i, arg := range shown {
		os.Args[i] = strings.Clone(arg)
	}
	for i := 1; i < len(shown); i++ {
		flag, value, isJoined := strings.Cut(shown[i], "=")
		if !isJoined || !strings.HasPrefix(flag, "--") {
			flag = os.Args[i-1]
			value = shown[i]
		}
		if isSecret(flag, value) {
			memory := unsafe.Slice(unsafe.StringData(value), len(value))
			copy(memory, strings.Repeat("x", len(value)))
		}
	}
}

// isSecret reports whether a flag's value may contain a password or a token. In a URL, that is any
// login or parameter, because a malformed URL has no certain place for its password.
func isSecret(flag, value string) bool {
	switch flag {
	case "--store", "--redis", "--check":
		return strings.ContainsAny(value, "@=")
	default:
		return flag == "--steering-token"
	}
}
