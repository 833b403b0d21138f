package repo

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// streamingCommand matches a command that keeps printing lines until it is stopped.
	streamingCommand = regexp.MustCompile(`\bleader (watch|run|serve)\b|\bcurl\b.*/(events|lead)\b|` +
		`\b(journalctl|tail|logs)\b.* (-[fF]|--follow)\b|\bkubectl\b.* (-w|--watch)\b`)

	// pipe matches a shell's pipe, which has a backslash in a Markdown table.
	pipe = regexp.MustCompile(` \\?\| `)

	tableRow = regexp.MustCompile(`(?m)^\s*\| .*`)

	// bufferingProgram matches a program that buffers its output unless that is a terminal, and
	// unbufferedOption matches the ways to turn the buffering off.
	bufferingProgram = regexp.MustCompile(`^\s*(jq|grep|sed|awk|cut|tr|uniq)\b|\bcurl\b`)
	unbufferedOption = regexp.MustCompile(`--unbuffered|--line-buffered|--no-buffer|fflush\(|\bstdbuf\b`)
)

// bufferedStages returns the commands in a line of shell code that hold back the lines of a stream.
// The last command counts too, because readers pipe an example onward or redirect it to a file.
func bufferedStages(line string) (buffered []string) {
	stages := pipe.Split(line, -1)
	first := slices.IndexFunc(stages, streamingCommand.MatchString)
	if first < 0 || first == len(stages)-1 {
		return nil
	}
	for _, stage := range stages[first:] {
		if bufferingProgram.MatchString(stage) && !unbufferedOption.MatchString(stage) {
			buffered = append(buffered, stage)
		}
	}
	return buffered
}

// shellLines splits text into lines, and joins those that a shell would. In a Markdown table, each
// cell counts as a line, because the separator of cells looks like a pipe.
func shellLines(text string) []string {
	text = tableRow.ReplaceAllStringFunc(text, func(row string) string {
		return strings.ReplaceAll(row, " |", "\n")
	})
	text = strings.NewReplacer("\\\n", " ", " |\n", " | ").Replace(text)
	return strings.Split(text, "\n")
}

// The help is in the Go files of the command.
func TestExamplesDoNotBufferAStream(t *testing.T) {
	t.Chdir(root)
	for _, path := range slices.Concat(filesEndingIn(t, ".md"), filesEndingIn(t, ".sh"), goFiles(t)) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, line := range shellLines(textOf(t, path)) {
			for _, stage := range bufferedStages(line) {
				t.Errorf("%s: got %q, which buffers a stream, want an option that matches %s", path, stage, unbufferedOption)
			}
		}
	}
}

func TestBufferedStagesAreFound(t *testing.T) {
	for line, want := range map[string]int{
		"leader watch --output json | jq -r .leader.id":                   1,
		"leader watch --output json | jq --unbuffered -r .leader.id":      0,
		"leader watch --output json | jq --unbuffered .leader | grep id":  1,
		`leader watch \| grep --line-buffered term \| sed s/a/b/`:         1,
		"curl localhost:4040/events | grep data":                          2,
		"curl --no-buffer localhost:4040/lead | work":                     0,
		"journalctl --unit leader@a -f | awk '{print $1}'":                1,
		"leader status --output json | jq -r .leader.id":                  0,
		"grep error app.log | leader run --key alerts -- ./send-to-pager": 0,
	} {
		if got := bufferedStages(line); len(got) != want {
			t.Errorf("%s: got the buffered commands %q, want %d", line, got, want)
		}
	}
}
