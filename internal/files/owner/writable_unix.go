//go:build unix

package owner

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// WritableByOthers returns a description of who else can change the file at path,
// besides root and this user, because of its own permissions or those of its
// folder. It returns "" if nobody else can, or if that is unknown.
func WritableByOthers(path string) string {
	for _, p := range []string{path, filepath.Dir(path)} {
		info, err := os.Stat(p)
		if err != nil {
			continue
		}
		what := "it"
		if p != path {
			what = "its directory"
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		sticky := info.IsDir() && info.Mode()&os.ModeSticky != 0 // others cannot replace our file there
		switch {
		case ok && stat.Uid != 0 && int(stat.Uid) != os.Geteuid():
			return fmt.Sprintf("%s belongs to user %d", what, stat.Uid)
		case info.Mode()&0o022 != 0 && !sticky && !isKubernetesVolume(p):
			return fmt.Sprintf("%s can be written by other users (mode %04o)", what, info.Mode().Perm())
		}
	}
	return ""
}

// isKubernetesVolume reports whether dir is a mounted ConfigMap or Secret. Its mode is 0777, but
// only the kubelet can write to it.
func isKubernetesVolume(dir string) bool {
	_, err := os.Readlink(filepath.Join(dir, "..data"))
	return err == nil && errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS)
}

// CheckWritable returns why this process cannot write in a directory, or nil.
func CheckWritable(dir string) error { return unix.Access(dir, unix.W_OK) }
