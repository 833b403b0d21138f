// Package migration tests the recipes in docs/guides/moving.md for programs that have a lock in
// Redis or PostgreSQL. It contains only tests.
package migration
