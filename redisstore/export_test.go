package redisstore

// ForgetWarnings lets the process warn about every address again.
func ForgetWarnings() { warnedAddrs.Clear() }
