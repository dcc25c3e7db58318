package snapshot_test

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// afterUpload is a store that calls a function after each upload.
type afterUpload struct {
	store.Store
	call func()
}

func (s afterUpload) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	defer s.call()
	return s.Store.Put(ctx, key, src, opts)
}

// The snapshot may be the last one.
func TestLongACompleteSnapshotOutlivesItsMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	repo := store.NewFolder(t.TempDir())
	dying := afterUpload{repo, sync.OnceFunc(func() { cluster.Members[0].Kill() })}
	saved, err := snapshot.Save(t.Context(), source(cluster.Endpoints()...), dying, snapshot.SaveOptions{Runs: repository.Runs{Dir: t.TempDir()}})
	if err != nil || !saved.Manifest.MemberLost || len(saved.Warnings) != 1 {
		t.Fatalf("%+v, %v; want a marked backup and a warning", saved, err)
	}
	b, _, err := repository.Choose(t.Context(), repo, repository.Choice{Name: "latest"})
	if err != nil {
		t.Fatal(err)
	}
	unexamined := *b // as a very large database that was written to before the snapshot began
	unexamined.Revision, unexamined.RevisionBefore, unexamined.RevisionAfter = 0, 0, 0
	for _, b := range []*repository.Backup{b, &unexamined} {
		if v, err := verify.Backup(t.Context(), repo, b, verify.Options{NoRecord: true, Now: time.Now, Scratch: t.TempDir()}); err != nil || !v.OK {
			t.Errorf("%+v, %v", v, err)
		}
	}
}
