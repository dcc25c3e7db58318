package snapshot

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

const (
	// lockPatience is the longest wait for another save that is renaming its files.
	lockPatience = 10 * time.Second
	// lockName exists while a save holds the lock. The folder itself is not locked, because scripts do that with flock(1).
	lockName = ".etcdkit-save.lock"
)

// withFolderLocked calls fn while it holds the lock of a folder, so that two saves cannot
// mix a file and its manifest. If locks are denied or not supported, it calls fn without one.
func withFolderLocked(ctx context.Context, dir string, fn func() error) error {
	folder, err := dirfd.Open(dir)
	if err != nil {
		return err
	}
	defer folder.Close()
	ctx, cancel := context.WithTimeout(ctx, lockPatience)
	defer cancel()
	for wait := time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
		lock, err := scratch.OpenOrCreate(folder, lockName)
		if err == nil {
			defer func() { _ = lock.Remove() }() // if the file remains, the next save removes it
		}
		if !errors.Is(err, scratch.ErrLocked) && !errors.Is(err, fs.ErrNotExist) { // its holder has just removed it
			return fn()
		}
		if sleep.For(ctx, wait) != nil {
			return errors.New("timed out waiting for another save into the same directory")
		}
	}
}
