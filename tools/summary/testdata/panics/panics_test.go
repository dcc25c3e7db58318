package panics

import "testing"

func TestPanics(*testing.T) { panic("the cause") }

func TestNeverRuns(*testing.T) {}
