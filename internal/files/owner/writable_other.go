//go:build !unix

package owner

// WritableByOthers knows nothing of rights that are not POSIX permissions.
func WritableByOthers(string) string { return "" }

// CheckWritable cannot tell on this system, and returns nil.
func CheckWritable(string) error { return nil }
