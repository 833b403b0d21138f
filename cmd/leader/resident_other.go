//go:build !linux

package main

// shedProgram does nothing: it is for the way in which Linux chooses whom to kill.
func shedProgram() {}
