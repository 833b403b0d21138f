// Package jobresult turns a job's error into the line that is stored as the result of its run.
package jobresult

import (
	"regexp"
	"strings"
)

// maxBytes limits the result, which is stored in the election's record.
const maxBytes = 500

const hidden = "***"

var (
	// A URL ends at white space, unless it is in quotes, as in the errors of net/http.
	urlPattern  = regexp.MustCompile(`"[\w+.-]+://(\\.|[^"\\])*|://\S*[^\s"'.,:;)]`)
	hostPattern = regexp.MustCompile(`^([^:@/?#]|:\d+,|\[[\w:.%]+\])*(:\d+)?([/?#]|$)`)
	namePattern = regexp.MustCompile(`^([\w.%\[\]-]+=)[^=]`) // a final = can be the padding of a token
)

// Of returns the first line of err as valid UTF-8 of limited length. It hides the logins and query
// values of URLs, because everyone who can read the store or the dashboard sees the line.
func Of(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n") // omits the stack trace of a panic
	line = urlPattern.ReplaceAllStringFunc(line, redactURL)
	line = strings.ToValidUTF8(line, "\uFFFD")
	return strings.ToValidUTF8(line[:min(len(line), maxBytes)], "") // drops a character that was cut
}

// redactURL does not use net/url, because errors often quote a URL that could not be parsed.
func redactURL(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	// An @ after a host belongs to the path or the query, unless another URL has started.
	if at := strings.LastIndex(rest, "@"); at >= 0 && (!hostPattern.MatchString(rest) || strings.Contains(rest[:at], "://")) {
		if strings.ContainsAny(rest[:at], "?#") { // the @ may be in the middle of a query value
			return scheme + "://" + hidden
		}
		rest = hidden + rest[at:]
	}
	if i := strings.IndexAny(rest, "?#"); i >= 0 {
		rest = rest[:i+1] + redactQuery(rest[i+1:])
	}
	return scheme + "://" + rest
}

// redactQuery keeps only the names of the parameters that have a value.
func redactQuery(query string) string {
	parameters := strings.Split(query, "&")
	for i, parameter := range parameters {
		parameters[i] = hidden
		if name := namePattern.FindStringSubmatch(parameter); name != nil {
			parameters[i] = name[1] + hidden
		}
	}
	return strings.Join(parameters, "&")
}
