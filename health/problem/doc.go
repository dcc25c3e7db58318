// Package problem describes what a health check reports: a [Problem] with its severity, evidence and advice, or a [Gap]
// if evidence is missing. [Table] lists all problems.
//
// A code is the identity of a problem, both for programs that read the JSON and for this one. The wording of a problem
// may change. A released code keeps its spelling and its meaning.
package problem
