package snapshot

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// lockPatience is the longest wait for another save that is renaming its files.
const lockPatience = 10 * time.Second

// errLocked means that another process holds the lock.
var errLocked = errors.New("the directory is locked")

// withFolderLocked calls fn while it holds the lock of a folder, so that two saves cannot
// mix a file and its manifest. If the file system does not support locks, it calls fn
// without one.
func withFolderLocked(ctx context.Context, dir string, fn func() error) error {
	folder, err := os.Open(dir) //nolint:forbidigo // this is a folder
	if err != nil {
		return err
	}
	defer folder.Close() // unlocks it
	ctx, cancel := context.WithTimeout(ctx, lockPatience)
	defer cancel()
	for wait := time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
		err := tryLockFolder(folder)
		if err == nil || !errors.Is(err, errLocked) {
			return fn()
		}
		if sleep.For(ctx, wait) != nil {
			return errors.New("timed out waiting for another save into the same directory")
		}
	}
}
