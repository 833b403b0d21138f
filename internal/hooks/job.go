package hooks

import (
	"errors"
	"fmt"
)

// DoneError is returned by the work of a job to say that the job finished before the term ended,
// even if the work returns later. leader once needs it because it waits for the processes that a
// job leaves behind.
type DoneError struct {
	Result error // the job's own result; nil if it succeeded
}

func (d DoneError) Error() string { return fmt.Sprint("done: ", d.Result) }

// ErrKilled is wrapped by the error of a job whose command was killed from outside. One more
// instance then runs the job, and if it is killed there too, the job has failed.
var ErrKilled = errors.New("killed")
