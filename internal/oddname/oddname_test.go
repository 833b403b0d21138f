package oddname

import "testing"

func TestNamesThatOneTakesForAnother(t *testing.T) {
	t.Parallel()
	for name, oddity := range map[string]string{
		"café au lait\n":         "ends in a line break",
		"café au lait\r\n":       "ends in a line break",
		"café au lait\r":         `ends in a line break of Windows (\r)`,
		" café au lait":          "begins with a space",
		`"café au lait"`:         "is in quotes",
		`'café au lait '`:        "is in quotes",
		"\ufeffcafé au lait":     "begins with a byte-order mark",
		"café\u00a0au lait":      "has a no-break space in it",
		"café au\tlait":          "has a tab in it",
		"ca\u200bfé au lait":     "has the invisible character U+200B in it",
		"\"\ufeffcafé au lait\"": "is in quotes",
		"cafe\u0301 au lait":     "has the letter é as two characters",
	} {
		if plain, got := plainly(name); plain != "café au lait" || got != oddity {
			t.Errorf("%+q %s, and is %+q when plain; want %s", name, got, plain, oddity)
		}
	}
}

func TestNamesThatAreAsTheyLook(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"service:leader:lock", "nightly report", `the "big" one`, "{}", "*", "ü/ö?#%", "'", "caf\xe9",
		"отчёт", "日本　語", "หน้าที่", "हिन्दी", "क्\u200dष", "می\u200cخواهم", "👩\u200d💻", "ọ̀nà",
	} {
		if plain, oddity := plainly(name); plain != name || oddity != "" {
			t.Errorf("%+q %s, and is %+q when plain", name, oddity, plain)
		}
	}
}
