package snapshot_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/test/support/need"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// fullDisk mounts a small file system. This requires root.
func fullDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	need.Granted(t, need.Mounts, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"))
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func TestAFullDiskIsReported(t *testing.T) {
	c := cluster(t, 1, 500)
	disk := fullDisk(t)
	client := etcdtest.Client(t, c.Endpoints()...)
	for i := range 200 { // what does not compress
		value := make([]byte, 1000)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(value)
		if _, err := client.Put(t.Context(), fmt.Sprintf("/random/%d", i), string(value)); err != nil {
			t.Fatal(err)
		}
	}
	elsewhere := store.NewFolder(t.TempDir())
	if _, err := snapshot.Save(t.Context(), source(c.Endpoints()...), elsewhere, snapshot.SaveOptions{Compression: "zstd"}); err != nil {
		t.Fatal(err)
	}
	verify := func(level repository.Level) error {
		_, err := verify.Backup(t.Context(), elsewhere, only(t, elsewhere), verify.Options{Level: level, Scratch: disk, Now: time.Now})
		return err
	}
	for name, save := range map[string]func() error{
		"of the stage": func() error {
			_, err := snapshot.Save(t.Context(), source(c.Endpoints()...), store.NewFolder(t.TempDir()), snapshot.SaveOptions{Stage: disk})
			return err
		},
		"of the stage, with unknown size": func() error {
			opts := snapshot.SaveOptions{Stage: disk, Compression: "zstd"}
			_, err := snapshot.Save(t.Context(), source(c.Endpoints()...), store.NewFolder(t.TempDir()), opts)
			return err
		},
		"of the scratch directory": func() error { return verify("") },
		"of that of a drill":       func() error { return verify(repository.LevelRestored) },
		"of the file": func() error {
			_, err := snapshot.SaveFile(t.Context(), source(c.Endpoints()...), disk+"/x.db", snapshot.SaveOptions{})
			return err
		},
		"of the repository": func() error {
			_, err := snapshot.Save(t.Context(), source(c.Endpoints()...), store.NewFolder(disk), snapshot.SaveOptions{})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			if err := save(); (!errors.Is(err, syscall.ENOSPC) && !errors.Is(err, freespace.ErrTooLittle)) || hint.Of(err) == "" {
				t.Errorf("got %v, hint %q; want ENOSPC and a hint", err, hint.Of(err))
			}
			files, err := os.ReadDir(disk)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				if !f.IsDir() {
					t.Errorf("left: %s", f.Name())
				}
			}
		})
	}
}

func TestAFullDiskCanBePruned(t *testing.T) {
	t.Parallel()
	disk, c := fullDisk(t), cluster(t, 1, 5)
	repo := store.NewFolder(disk + "/backups")
	for range 2 {
		if _, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{Compression: "zstd"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(disk+"/rest", make([]byte, 1<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	opts := retention.PruneOptions{Last: 1, Now: time.Now, Runs: repository.Runs{Dir: disk + "/runs"}}
	if _, err := retention.Prune(t.Context(), repo, opts); err != nil {
		t.Fatal(err)
	}
	only(t, repo)
}
