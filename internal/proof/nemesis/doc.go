// Package nemesis has only tests: elections among real processes over a real redis-server, to
// which happens what happens in production. Each ends with the verdict of internal/checker:
// never two leaders, never two works at once, terms grow, callbacks alternate.
package nemesis
