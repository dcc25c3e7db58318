// Package advice decides how members that are down, or in another cluster, become one cluster that works again.
//
// It asks nobody. An [Overview] has all that it needs: the scan of package peerports, the member list, and what this
// node has. [Advise] looks that up in the table of table.go, which has a row for each common state. The files in testdata
// are the specification: each has a state, and its complete advice on a good node and on the broken one.
//
// The advice follows four rules:
//
//   - It gives only the next step, because the next check gives the one after it. A procedure that must not be left
//     halfway is printed whole.
//   - A step has a condition only for what a person alone knows, such as that a machine is gone, or which data to keep.
//     If a machine is up, the operator is sent there instead.
//   - The way that loses least comes first, and there is at most one other.
//   - A rare state gets no plan, but a line for each node. Do not add a row for it.
package advice
