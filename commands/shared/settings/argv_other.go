//go:build !linux

package settings

// overwrite does nothing: os.Args is a copy of what the system shows.
func overwrite(string) {}
