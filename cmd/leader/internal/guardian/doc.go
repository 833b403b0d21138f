// Package guardian stops a command before its lease expires, even if the process that holds the
// lease has been killed or is frozen.
//
// A guardian is a small process that sits between the lease holder (its parent) and the command. It
// starts the command and receives a new deadline from its parent after every renewal. If no new
// deadline arrives in time, the guardian stops the command. On Linux it adopts the command's
// orphans, so processes that left the command's process group or outlived their parent are stopped
// too (F31 in docs/design/failures.md). It then runs the [After] hook, which undoes what the
// command set up (F46). Finally, if its parent has died, it releases the lease (F41).
//
// The guardian runs in its own process group, so a signal sent to its parent's group (Ctrl-Z, kill
// -STOP -PGID) does not freeze both. If both are frozen anyway and the command is not, nothing can
// stop the command. If both are killed, Linux kills the command's process group. When memory runs
// out, Linux kills the command before either of them.
package guardian
