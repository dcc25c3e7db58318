// Package golden has the one switch that makes tests write their expected results, instead of comparing them.
package golden

import "os"

// Variable is the switch.
const Variable = "UPDATE_GOLDEN"

// Hint ends the message of a test whose result differs from its file.
const Hint = Variable + "=1 writes the file again"

// Update reports whether the run writes the golden files. It is a variable, because go test passes a flag to all
// packages, and fails in those that lack it.
func Update() bool { return os.Getenv(Variable) != "" }
