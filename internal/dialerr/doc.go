// Package dialerr explains why a client cannot connect to its store, in the same words for every
// store.
//
// It classifies network errors on every operating system (errno.go), explains TLS failures
// (tls.go), and probes an address that leads to a different kind of server or that disagrees with
// the client about TLS (probe.go). Without the probe, most clients would hang or report an obscure
// protocol error.
package dialerr
