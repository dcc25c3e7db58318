package archiver_test

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// A filesystem becomes read-only after an error of its disk.
func TestAReadOnlySpoolIsUploaded(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.spoolChanges(3)
	dir := filepath.Dir(r.spoolChanges(3)[0])
	need.Granted(t, need.Mounts, unix.Mount(dir, dir, "", unix.MS_BIND, ""))
	t.Cleanup(func() { fail(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	fail(t, unix.Mount("", dir, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	end := r.write(3)
	r.once()
	r.checkComplete(r.bases()[0].Revision, end)
}
