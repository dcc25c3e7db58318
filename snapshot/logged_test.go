package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// lockedClient is a cluster with one key. Without a key, it does not answer.
type lockedClient struct {
	Client
	key string
}

func (c lockedClient) Get(_ context.Context, key string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	switch c.key {
	case "":
		return nil, context.DeadlineExceeded
	case key:
		return &clientv3.GetResponse{Count: 1}, nil
	}
	return &clientv3.GetResponse{}, nil
}

// keeperWithLog returns the keeper of a repository with a backup that proves nothing, and a log up to revision
// 294. Both belong to the lineage l. The key of the archiver's lock is "lock".
func keeperWithLog(t *testing.T) *keeper {
	t.Helper()
	repo := repositorytest.New()
	repo.Add(t, time.Hour, nil)
	var data bytes.Buffer
	w, err := changelog.NewSegment(&data, changelog.Origin{ClusterID: repositorytest.ClusterID, Lineage: "l", First: 294}, changelog.Writer{Run: "0123abcd"}, codec.Codec{})
	if err != nil {
		t.Fatal(err)
	}
	written := w.Event(snapshottest.Changes(t, snapshottest.Kubernetes(), 293)[0])
	m, err := w.Seal()
	if err := errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	m.Lock = "lock"
	if err := m.Store(t.Context(), repo, &data); err != nil {
		t.Fatal(err)
	}
	l, err := repository.ReadListing(t.Context(), repo, "")
	if err != nil {
		t.Fatal(err)
	}
	return &keeper{repo: repo, logs: l.Logs}
}

func TestWhatALogProvesAboutACluster(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		key           string
		revision      int64
		quorum        bool
		opts          SaveOptions
		logged, apart string
	}{
		"it has the archiver's lock": {"lock", 294, true, SaveOptions{}, "l", "[]"},
		"it has another lock":        {"other", 294, true, SaveOptions{}, "", "[]"},
		"it does not answer":         {"", 294, true, SaveOptions{}, "", "[]"},
		"it was rolled back":         {"lock", 293, true, SaveOptions{}, "l", `["l"]`},
		"it lags without quorum":     {"lock", 293, false, SaveOptions{}, "l", "[]"},
		"the archiver knows better":  {"lock", 294, true, SaveOptions{Apart: func() string { return "l" }, Continues: func(string) string { return "" }}, "l", `["l"]`},
	} {
		k, m := keeperWithLog(t), &repository.Manifest{ClusterID: repositorytest.ClusterID, Revision: tc.revision, Quorum: tc.quorum}
		k.opts = tc.opts
		k.opts.Now = time.Now
		e := k.readEarlier(t.Context(), &candidate{client: lockedClient{key: tc.key}}, m)
		if apart := fmt.Sprintf("%q", k.contradictingLogs(t.Context(), m)); e.logged != tc.logged || apart != tc.apart {
			t.Errorf("%s: continues %q and contradicts %s, want %q and %s", name, e.logged, apart, tc.logged, tc.apart)
		}
	}
}

// A log that contradicts the cluster outweighs one that leads to it.
func TestHowALogRelatesTwoBackups(t *testing.T) {
	t.Parallel()
	b := &repository.Backup{Lineage: "l", Joined: []string{"joined"}, Revision: 10}
	for _, tc := range []struct {
		logged, apart string
		want          relation
	}{
		{"l", "other", same},
		{"other", "other", unproven},
		{"l", "l", another},
		{"l", "joined", another},
	} {
		s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 20}, logged: tc.logged, apart: []string{tc.apart}}
		if got, why := s.relationTo(b, nil); got != tc.want {
			t.Errorf("%+v: got %d, %q", tc, got, why)
		}
	}
}
