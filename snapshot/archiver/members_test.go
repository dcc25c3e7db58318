package archiver_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Clients keep writing while three members are restored. Between two restores, the archiver stores segments and a new base.
func TestLongMembersRestoredBesideARunningArchiverFormOneCluster(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.BaseEvery, r.Connect = time.Nanosecond, nil // a restored lock would expire, which changes the hash
	stopArchiver := start(t, r.Options)
	r.awaitLog()
	r.write(20)
	r.compact()
	revision := r.revision()
	stopWriters := r.writeMeanwhile()
	to := etcdtest.NewServers(t, etcdtest.ServerOptions{Members: 3})
	for i := range to.Members {
		if i > 0 {
			r.awaitNewBase()
		}
		o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Revision: revision})
		fail(t, err)
		opts := snapshottest.MemberOf(to, i)
		opts.ToRevision = o.Revision
		_, err = restore.Run(t.Context(), o.Source(), opts)
		fail(t, errors.Join(err, o.Close()))
	}
	stopWriters()
	fail(t, stopArchiver())

	to.Start() // waits until each member has a leader
	client := etcdtest.Client(t, to.Endpoints()...)
	members, err := client.MemberList(t.Context())
	fail(t, err)
	for _, endpoint := range to.Endpoints() {
		got, err := client.HashKV(t.Context(), endpoint, 0)
		fail(t, err)
		if got.Header.GetClusterId() != members.Header.GetClusterId() || got.Header.GetRevision() != revision || got.Hash != r.hashes[revision] {
			t.Errorf("%s: %v; want cluster %d, revision %d and hash %d", endpoint, got, members.Header.GetClusterId(), revision, r.hashes[revision])
		}
	}
}

// awaitNewBase waits until the repository has a base with a new revision, and a segment after it.
func (r *rig) awaitNewBase() {
	r.t.Helper()
	now := r.revision()
	etcdtest.Until(r.t, "a new base", func(context.Context) bool {
		return slices.ContainsFunc(r.bases(), func(b *repository.Backup) bool { return b.Good() && b.Revision > now })
	})
	r.awaitArchived(r.write(1))
}
