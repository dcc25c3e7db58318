// Package owner says who owns a file, and who else can write to it. It changes nothing.
package owner

// IDs are the user and the group that own a file.
type IDs struct{ UID, GID int }
