// Package maintain changes a cluster without breaking it: it defragments members in a safe
// order, recovers from a full quota, and replaces members without losing quorum. Package verdict
// judges the cluster before each step.
//
// Other programs can rely on what the example of [Defrag] uses.
// All else may change in any release.
package maintain
