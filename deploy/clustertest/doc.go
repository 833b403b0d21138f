// Package clustertest applies the manifests in deploy/kubernetes to a real cluster and injects
// faults. The tests judge by what the work itself logged: two pods must never work at the same
// time, and the work must always resume. Run them with "make test-cluster"; see README.md.
package clustertest
