//go:build unix

package run

import (
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// warnAboutOutput makes cron send mail if a file or a pipeline gets other data than that of one
// whole run. That can overwrite the backup of the machine that ran the job.
func (j *job) warnAboutOutput() {
	if j.output.StdoutBypassesBuffer() && canOverwrite(os.Stdout) {
		j.output.UnbufferedLog().Warn("job did not run exactly once here, so standard output may be empty, partial or repeated",
			"remedy", "move > FILE or | PROGRAM into the job's script; if the output is not data, send it to /dev/null")
	}
}

// canOverwrite reports whether what is written to output may replace earlier data. That is not so
// for a terminal, or for a file that was opened with >>.
func canOverwrite(output *os.File) bool {
	flags, err := unix.FcntlInt(output.Fd(), unix.F_GETFL, 0)
	return err == nil && flags&unix.O_APPEND == 0 && !term.IsTerminal(int(output.Fd()))
}
