package mysqlstore

import (
	"encoding/hex"
	"fmt"
	"strings"
)

// interpolate replaces each question mark in statement with the corresponding value. The result
// runs in one round trip and leaves no prepared statement on the server. The driver can interpolate
// too, but only if the user's URL enables it.
func interpolate(statement string, values ...any) string {
	var text strings.Builder
	for _, value := range values {
		before, after, _ := strings.Cut(statement, "?")
		text.WriteString(before)
		switch value := value.(type) {
		case string:
			// Keep the session's character set from reinterpreting the bytes.
			text.WriteString("_binary " + literal(value))
		case bool:
			text.WriteString(strings.ToUpper(fmt.Sprint(value)))
		default: // a number or a fragment
			fmt.Fprint(&text, value)
		}
		statement = after
	}
	return text.String() + statement
}

// literal returns text as a string literal that has the same meaning in every sql_mode.
func literal(text string) string {
	if strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c > '~' || c == '\'' || c == '\\' }) {
		return "x'" + hex.EncodeToString([]byte(text)) + "'"
	}
	return "'" + text + "'"
}

// A fragment is SQL that interpolate inserts as it is.
type fragment string

// The separators of a list of values, and of the rows of a derived table.
const (
	comma = ", "
	union = " UNION ALL "
)

// join converts each item to SQL whose values have been interpolated, and concatenates the results.
func join[T any](items []T, separator string, toSQL func(i int, item T) string) fragment {
	pieces := make([]string, len(items))
	for i, item := range items {
		pieces[i] = toSQL(i, item)
	}
	return fragment(strings.Join(pieces, separator))
}

// listOf interpolates each name into pattern, and joins the results.
func listOf(names []name, pattern, separator string) fragment {
	return join(names, separator, func(_ int, n name) string { return interpolate(pattern, string(n)) })
}
