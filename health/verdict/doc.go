// Package verdict judges what the members of a cluster have said. [Judge] finds the problems in the facts, and returns
// them in a [Report], with one verdict: healthy, degraded, unhealthy or unknown.
//
// It asks nobody: it sends no request, and reads neither files nor the clock. So the same facts always give the same
// report. Package maintain checks this report before each step, so a problem here can hold up maintenance. A check that must
// not, or that needs other evidence than the answers of the members, belongs in package examine.
package verdict
