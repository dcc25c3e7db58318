//go:build !unix

package owner

// WritableByOthers knows nothing of rights that are not POSIX permissions.
func WritableByOthers(string) string { return "" }
