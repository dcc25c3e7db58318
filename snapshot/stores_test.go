package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// archiving is a store in which a lifecycle rule has moved all data to an archive.
type archiving struct {
	store.Store
	restored bool
}

func (s archiving) List(ctx context.Context, prefix string) ([]store.Object, error) {
	objects, err := s.Store.List(ctx, prefix)
	for i, o := range objects {
		if strings.Contains(o.Key, repository.DataSuffix) {
			objects[i].Class = "DEEP_ARCHIVE"
		}
	}
	return objects, err
}

func (s archiving) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.Contains(key, repository.DataSuffix) && !s.restored {
		return nil, 0, store.ErrArchived
	}
	return s.Store.Get(ctx, key)
}

// undated is a store that does not report when an upload began, like SeaweedFS.
type undated struct {
	store.Store
	key string
}

func (s undated) Uploads(context.Context, string) ([]store.Upload, error) {
	return []store.Upload{{Key: s.key, ID: "running"}}, nil
}

// refusing is a store that shows the protection of a backup only by refusing to delete it.
type refusing struct {
	store.Store
	name string
}

func (s refusing) Delete(ctx context.Context, key string) error {
	if strings.Contains(key, s.name) {
		return fmt.Errorf("%w: policy", store.ErrProtected)
	}
	return s.Store.Delete(ctx, key)
}

func TestPruningInDifferentStores(t *testing.T) {
	const n = 40
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	members := cluster(t, 1, 3)
	filled := func(t *testing.T, n int) (*world, *repository.Manifest) {
		w := newWorld(t, members, server)
		newest := w.save(t).Manifest
		fillRepository(t, w, newest, n)
		return w, newest
	}
	prune := func(t *testing.T, repo store.Store, left int) *retention.Pruned {
		p, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		if objects, err := repo.List(t.Context(), ""); err != nil || len(objects) != 2*left {
			t.Errorf("%d objects are left, want those of %d backups; %v", len(objects), left, err)
		}
		return p
	}
	for name, tc := range map[string]struct {
		refused []faultproxy.Rule
		most    float64
	}{
		"few requests":                     {nil, 1.5},
		"without the question about locks": {[]faultproxy.Rule{{Path: "object-lock", Status: 403}}, 1.5},
		"without batches":                  {[]faultproxy.Rule{{Method: http.MethodPost, Status: 403}}, 3.5},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := filled(t, n)
			for _, rule := range tc.refused {
				w.s3.Add(rule)
			}
			prune(t, w.open(t, store.Options{Endpoint: w.s3.URL}), 1)
			each := float64(len(w.s3.Requests())) / (n - 1)
			t.Logf("%.2f requests for each deleted backup", each)
			if each > tc.most {
				t.Errorf("want at most %.1f", tc.most)
			}
		})
	}
	t.Run("archived data", func(t *testing.T) {
		w, _ := filled(t, 3)
		for _, restored := range []bool{false, true} {
			repo := archiving{w.direct, restored}
			all, err := repository.List(t.Context(), repo, "")
			if err != nil || all[2].Good() != restored || all[2].Archived() == restored {
				t.Errorf("restored %t: list says %q, %v", restored, all[2].Problem, err)
			}
			if _, err := repository.Age(t.Context(), repo, "", time.Hour, 0, time.Now()); (err == nil) != restored {
				t.Errorf("restored %t: age says %v", restored, err)
			}
		}
		prune(t, archiving{Store: w.direct}, 1)
	})
	t.Run("an upload without a time", func(t *testing.T) {
		w, m := filled(t, 2)
		if p := prune(t, undated{w.direct, m.ClusterID + "/" + m.Data}, 1); len(p.Leftovers) > 0 {
			t.Errorf("got leftovers %+v", p.Leftovers)
		}
	})
	t.Run("a refused deletion", func(t *testing.T) {
		w, _ := filled(t, 4)
		repo := refusing{w.direct, "-00000003"}
		if d := prune(t, repo, 2).Decisions[0]; !d.Keep || d.Deleted || !strings.Contains(d.Reasons[0], "policy") {
			t.Errorf("got %+v", d)
		}
		if _, err := retention.Delete(t.Context(), repo, retention.DeleteOptions{Names: []string{"00000003"}, Now: time.Now}); !errors.Is(err, retention.ErrProtected) {
			t.Errorf("delete: %v", err)
		}
	})
}
