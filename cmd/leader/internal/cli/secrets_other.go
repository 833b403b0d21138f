//go:build !unix

package cli

// hideSecrets does nothing, because os.Args holds only copies of the arguments on this system.
func hideSecrets() {}
