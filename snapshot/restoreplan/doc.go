// Package restoreplan has the rules of a restore: whether latest may be restored, how far the revision is bumped, which
// member a node becomes, and where and how each member starts. Package restore writes the data directory.
package restoreplan
