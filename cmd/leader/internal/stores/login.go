package stores

import "regexp"

// refusedLogin has the words of each store for that. etcd's client logs in before there is a store, and has its own.
var refusedLogin = regexp.MustCompile(`(Redis|PostgreSQL|MySQL|etcd) (refuses the|asks for a) (user|password)` +
	`|Kubernetes does not know who this program is|authentication failed, invalid user ID or password`)

// IsRefusedLogin reports whether the store doesn't accept the user or the password. A missing permission is not that.
func IsRefusedLogin(err error) bool { return err != nil && refusedLogin.MatchString(err.Error()) }
