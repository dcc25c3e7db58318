// Package owner returns the user and the group that own a file. It does not change them.
package owner

// IDs are the user and the group that own a file.
type IDs struct{ UID, GID int }
