package app

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// fileLock is a maintenance lock that covers only this host. It is used if etcd cannot
// grant a lease.
type fileLock struct {
	file *scratch.Lock
	dir  *dirfd.Dir
}

const localLockFile = "maintenance.lock"

// localLockFree returns an error if another process on this host holds the
// local lock. It creates nothing.
func (a *App) localLockFree() error {
	dir := a.StateDir()
	if _, err := os.Lstat(filepath.Join(dir, localLockFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lock, err := openLocalLock(dir, localLockFile)
	if err != nil {
		return err
	}
	return lock.close()
}

// LocalLock acquires the maintenance lock that covers only this host.
func (a *App) LocalLock() (maintain.Lock, error) {
	dir := a.StateDir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("acquire local lock: %w", err)
	}
	lock, err := openLocalLock(dir, localLockFile)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

// localLock is LocalLock, and says what it does not cover.
func (a *App) localLock() (maintain.Lock, error) {
	lock, err := a.LocalLock()
	if err == nil {
		a.Note("until etcd has free space, etcdkit cannot detect maintenance on other hosts: do not start any there")
	}
	return lock, err
}

// LockConfig waits until no other command of this user edits a configuration file. A user
// without a state folder edits without a lock.
func (a *App) LockConfig(ctx context.Context) (unlock func(), err error) {
	defer a.Waiting(longWait, "another command to finish editing the configuration file")()
	_ = os.MkdirAll(a.StateDir(), 0o700) // opening fails, too
	for ; err == nil; err = sleep.For(ctx, 20*time.Millisecond) {
		switch lock, err := openLocalLock(a.StateDir(), "config.lock"); {
		case err == nil:
			return func() { _ = lock.close() }, nil
		case !errors.Is(err, maintain.ErrLocked):
			return func() {}, nil
		}
	}
	return nil, err
}

func openLocalLock(dir, name string) (*fileLock, error) {
	at, err := dirfd.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("acquire local lock: %w", err)
	}
	path := filepath.Join(dir, name)
	file, err := scratch.OpenOrCreate(at, name)
	switch {
	case errors.Is(err, scratch.ErrLocked):
		return nil, errors.Join(fmt.Errorf("%w on this host: %s", maintain.ErrLocked, path), at.Close())
	case err != nil:
		return nil, errors.Join(fmt.Errorf("acquire local lock %s: %w", path, err), at.Close())
	}
	return &fileLock{file: file, dir: at}, nil
}

// Lost returns nil, because the lock lives as long as the process.
func (*fileLock) Lost() <-chan struct{} { return nil }

// Check returns nil, because the lock lives as long as the process.
func (*fileLock) Check(context.Context) error { return nil }

// Follow does nothing, because the lock is on this host.
func (*fileLock) Follow([]string) {}

// Release releases the lock. It keeps the file, because the next holder may already
// have opened it.
func (l *fileLock) Release(context.Context) error { return l.close() }

func (l *fileLock) close() error {
	return errors.Join(l.file.Close(), l.dir.Close())
}
