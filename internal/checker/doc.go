// Package checker has candidates as processes of their own, and finds out whether two of
// them ever believed to lead at the same moment. The demo and tests do to these processes
// what can only be done to a process: kill it, freeze it, cut it off.
//
// Each process (Run) takes part in an election and asks it, in a tight loop, whether it
// leads. It prints the answers as JSON lines (Record), run-length encoded (Sampler). The
// parent (Start) collects the lines of all of them (History) and judges them (Judge). The
// program that starts candidates is also the program that they run: it calls Run when it
// finds Settings in its environment.
//
// All times are of the machine's monotonic clock, which its processes share and which goes
// on while one of them is paused. A process can be paused between reading the clock and
// asking, so a belief counts from the moment *after* its first true answer to the moment
// *before* its last one. What is reported as an overlap was one.
package checker
