// Package manual has the tests of the hand-written pages. They run the commands of the guides.
package manual
