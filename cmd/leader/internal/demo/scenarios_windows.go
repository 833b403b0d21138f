package demo

// The parts of the narration that depend on the operating system.
const (
	faults     = "stops and\nkills"
	stopAction = "asks the process to stop"
	stopSignal = ""
	killSignal = ""
)

var freezeScenarios []scenario
