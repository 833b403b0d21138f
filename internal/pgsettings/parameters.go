package pgsettings

import (
	"net/url"
	"regexp"
	"strings"
)

var (
	// beforeQuery matches a URL up to its query. The login and a host in brackets can contain a "?".
	beforeQuery = regexp.MustCompile(`^postgres(?:ql)?://(?:[^@/]*@)?` + host + `(?:,` + host + `)*[^?]*`)

	// keyword matches one keyword, and its quoted or plain value.
	keyword = regexp.MustCompile(`(?s)([^=\s\v]+)[\s\v]*=[\s\v]*(?:'((?:\\.|[^'\\])*)'|((?:\\.?|[^\s\v\\])*))`)
	escape  = regexp.MustCompile(`(?s)\\(.?)`)
)

const host = `(?:\[[^\]]*\])?[^/?,]*`

// Parameters decodes a URL's query or a keyword/value string as pgx does. The result is meaningless
// for a string that pgx rejects.
func Parameters(address string) map[string]string {
	if base := beforeQuery.FindString(address); base != "" {
		return queryParameters(strings.TrimPrefix(address[len(base):], "?"))
	}
	parameters := map[string]string{}
	for _, match := range keyword.FindAllStringSubmatch(address, -1) {
		parameters[match[1]] = escape.ReplaceAllString(match[2]+match[3], "$1")
	}
	return parameters
}

// queryParameters differs from [url.ParseQuery] in that a plus sign and a semicolon stand for
// themselves.
func queryParameters(query string) map[string]string {
	unescape := func(escaped string) string {
		text, _ := url.PathUnescape(strings.Trim(escaped, " "))
		return text
	}
	parameters := map[string]string{}
	aliasIsLast := false // ssl=true stands for sslmode=require, and the later of the two counts
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		name = unescape(name)
		parameters[name] = unescape(value)
		if name == "ssl" || name == "sslmode" {
			aliasIsLast = name == "ssl"
		}
	}
	if aliasIsLast && parameters["ssl"] == "true" {
		parameters["sslmode"] = "require"
	}
	return parameters
}

// withParameter appends a parameter, which overrides any earlier one of that name. The value must
// not need escaping.
func withParameter(address, name, value string) string {
	base := beforeQuery.FindString(address)
	switch {
	case base == "":
		return withClosedValue(address) + " " + name + "='" + value + "'"
	case base == address:
		return address + "?" + name + "=" + value
	case base+"?" == address, strings.HasSuffix(address, "&"): // pgx rejects an empty parameter
		return address + name + "=" + value
	default:
		return address + "&" + name + "=" + value
	}
}

// withClosedValue returns an equivalent keyword/value string whose last value does not absorb the
// text that follows. An empty value would do so, and so would one that ends in half an escape.
func withClosedValue(address string) string {
	matches := keyword.FindAllStringSubmatch(address, -1)
	if len(matches) == 0 {
		return address
	}
	last := matches[len(matches)-1]
	plain := last[3]
	if backslashes := len(plain) - len(strings.TrimRight(plain, `\`)); backslashes%2 == 1 {
		return withClosedValue(strings.TrimSuffix(address, `\`))
	}
	if plain == "" && !strings.HasSuffix(last[0], "'") {
		return address + "''"
	}
	return address
}
