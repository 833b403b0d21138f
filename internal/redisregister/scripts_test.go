package redisregister

import (
	"regexp"
	"strings"
	"testing"
)

func TestCommentsAndLineEndingsDoNotAffectAScriptsHash(t *testing.T) {
	want := newScript(swapLua).hash
	for change, lua := range map[string]string{
		"CRLF line endings":      strings.ReplaceAll(swapLua, "\n", "\r\n"),
		"more comment lines":     strings.ReplaceAll(swapLua, "\n", "\n\n  -- a comment\n"),
		"more trailing comments": strings.ReplaceAll(swapLua, "\n", " -- a comment\n"),
	} {
		if got := newScript(lua).hash; got != want {
			t.Errorf("with %s: got the hash %s, want %s", change, got, want)
		}
	}
	if newScript(strings.Replace(swapLua, "~=", "==", 1)).hash == want {
		t.Error("a change to the code kept the hash, want a different one")
	}
}

// newScript does not parse Lua, so it would cut such a string or keep part of such a comment.
func TestScriptsUseOnlySyntaxThatNewScriptSupports(t *testing.T) {
	stringOrComment := regexp.MustCompile(`'[^'\n]*'|"[^"\n]*"|\[=*\[|--\[=*\[|--.*`)
	for _, token := range stringOrComment.FindAllString(swapLua+inspectLua+announceLua, -1) {
		isString := token[0] == '\'' || token[0] == '"'
		if isString && strings.Contains(token, "--") || strings.HasPrefix(strings.TrimPrefix(token, "--"), "[") {
			t.Errorf("a script contains %s, want only line comments and short strings without --", token)
		}
	}
}
