package stores

import (
	"regexp"
	"strings"
)

// This file decides whether a value in a SET statement can reach beyond the session. It checks only
// the tokens, and leaves the grammar to the server.

// Quoted text has no backslash, whose meaning depends on sql_mode and the character set.
const sqlText = `'[^'\\]*'|"[^"\\]*"|` + "`\\w+`"

var (
	// sqlToken matches any input but white space. A token includes a parenthesis that follows it,
	// because a name in that place calls a function.
	sqlToken = regexp.MustCompile(`(?i)(?:` + sqlText + `|(?:[\d.]+e[+-])?[\w.@]+)(?:\s*\()?|/\*|--(?:\s|$)|\S`)

	// sqlPlainToken matches text, a number, a word, a variable or an operator. It omits words such as
	// 1e1FROM, which the server splits in two, and numbers.NEXTVAL, which advances a sequence.
	sqlPlainToken = regexp.MustCompile(`(?i)^(?:` + sqlText + `|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|` +
		`(?:\d*[a-df-z_]|e)\w*|@@?[\w.]+|[-+*/%|&^~<>=!,])$`)

	// sqlOpening matches a parenthesis that stands alone, or follows a reserved word or a built-in
	// function. Any other function could be a stored one, which can write to tables. The names in the
	// last line also call a stored function if a space follows them.
	sqlOpening = regexp.MustCompile(`(?i)^(?:(?:SELECT|CASE|WHEN|THEN|ELSE|AND|OR|XOR|NOT|IN|LIKE|DIV|MOD|CHAR|DECIMAL|` +
		`CONCAT|CONCAT_WS|REPLACE|REGEXP_REPLACE|UPPER|LOWER|LEFT|RIGHT|LTRIM|RTRIM|LENGTH|LOCATE|INSTR|FIND_IN_SET|SUBSTRING_INDEX|` +
		`IF|IFNULL|NULLIF|COALESCE|GREATEST|LEAST|CONVERT|ABS|CEIL|CEILING|FLOOR|ROUND|POW|POWER|RAND|` +
		`UNIX_TIMESTAMP|VERSION|DATABASE|CONNECTION_ID|sys\.list_add|sys\.list_drop)?\s*|` +
		`CAST|NOW|SUBSTR|SUBSTRING|TRIM)\($`)

	// sqlFrom and sqlBeyondSession match the words that name a table, a sequence or a file.
	sqlFrom          = regexp.MustCompile(`(?i)^FROM(?:\s*\()?$`)
	sqlBeyondSession = regexp.MustCompile(`(?i)^(?:TABLE|FOR|INTO)$`)

	// sqlTakesFrom matches the functions in whose arguments FROM names no table.
	sqlTakesFrom = regexp.MustCompile(`(?i)^(?:TRIM|SUBSTR|SUBSTRING)\($`)

	sqlAssignment = regexp.MustCompile(`(?i)^\s*(?:(?:SESSION|LOCAL)\s+|@@?)?([\w.]+)\s*=`)
	sqlSetNames   = regexp.MustCompile(`(?i)^\s*(?:NAMES|CHARSET|CHARACTER\s+SET)[\s'"]`)
)

// staysInSession reports whether "SET name = value" can change only the session. The value may
// continue with further assignments, as in "10, time_zone = '+00:00'", and end with a semicolon.
func staysInSession(value string) bool {
	value = strings.TrimRight(value, "; \t\r\n")
	var allowsFrom []bool // one for each open parenthesis
	for _, at := range sqlToken.FindAllStringIndex(value, -1) {
		token := value[at[0]:at[1]]
		depth := len(allowsFrom)
		isSafe := true
		switch {
		case token == ")" && depth > 0:
			allowsFrom = allowsFrom[:depth-1]
		case token == "," && depth == 0:
			isSafe = setsSession(value[at[1]:])
		case sqlFrom.MatchString(token):
			isSafe = depth > 0 && allowsFrom[depth-1]
		case !sqlOpening.MatchString(token):
			isSafe = sqlPlainToken.MatchString(token) && !sqlBeyondSession.MatchString(token)
		}
		if !isSafe {
			return false
		}
		if depth > 0 && strings.HasPrefix(strings.ToUpper(token), "SELECT") {
			allowsFrom[depth-1] = false
		}
		if strings.HasSuffix(token, "(") {
			allowsFrom = append(allowsFrom, sqlTakesFrom.MatchString(token))
		}
	}
	return len(allowsFrom) == 0
}

// setsSession reports whether the first assignment in a list sets a variable or the character set
// of the session.
func setsSession(list string) bool {
	if match := sqlAssignment.FindStringSubmatch(list); match != nil {
		return isVariableName(match[1])
	}
	return sqlSetNames.MatchString(list)
}
