package snapshot_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/test/support/need"

	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// interrupted is a store that calls a function just before a manifest is written.
type interrupted struct {
	store.Store
	act func()
}

func (s *interrupted) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if strings.HasSuffix(key, ".json") {
		s.act()
	}
	return s.Store.Put(ctx, key, src, opts)
}

// If a prune runs between the data and the manifest of a save, it does not remove the data
// as a leftover.
func TestPruneKeepsTheDataOfARunningSave(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 5)
	repo, runs := store.NewFolder(t.TempDir()), repository.Runs{Dir: t.TempDir()}
	prune := func() {
		pruned, err := retention.Prune(t.Context(), repo, retention.PruneOptions{
			// All objects are old for this prune, so only the run's lock protects them.
			Last: 1, Runs: runs, StaleAfter: time.Nanosecond, Now: time.Now,
		})
		if err != nil || len(pruned.Leftovers) != 0 {
			t.Errorf("prune: %+v, %v", pruned, err)
		}
	}
	_, err := snapshot.Save(t.Context(), source(c.Endpoints()...), &interrupted{repo, prune}, snapshot.SaveOptions{Runs: runs})
	if err != nil {
		t.Fatal(err)
	}
	if v, err := verify.Backup(t.Context(), repo, only(t, repo), verify.Options{Now: time.Now}); err != nil || !v.OK {
		t.Errorf("verify: %+v, %v", v, err)
	}
}

// Two concurrent saves into an empty repository get one lineage. With two lineages, pruning
// would only affect the newer one.
func TestConcurrentFirstSavesShareALineage(t *testing.T) {
	c := cluster(t, 1, 5)
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	bucket, err := store.Open(t.Context(), "s3://"+server.Bucket(t)+"/p/", s3Options(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	for name, repo := range map[string]store.Store{"a directory": store.NewFolder(t.TempDir()), "S3": bucket} {
		t.Run(name, func(t *testing.T) {
			var ready sync.WaitGroup
			ready.Add(2)
			together := func() { ready.Done(); ready.Wait() } // neither writes a manifest before both have looked
			errs := make(chan error, 2)
			for range 2 {
				go func() {
					_, err := snapshot.Save(t.Context(), source(c.Endpoints()...), &interrupted{repo, together}, snapshot.SaveOptions{})
					errs <- err
				}()
			}
			if err := errors.Join(<-errs, <-errs); err != nil {
				t.Fatal(err)
			}
			third, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{})
			if err != nil || len(third.Warnings) != 0 {
				t.Errorf("a third: %v, %v", third, err)
			}
			all, err := repository.List(t.Context(), repo, "")
			if err != nil || len(all) != 3 || len(repository.Lineages(all)) != 1 {
				t.Errorf("%d backups of lineages %v, %v; want 3 of one", len(all), repository.Lineages(all), err)
			}
		})
	}
}

// chosen records which member's snapshot is opened.
type chosen struct {
	snapshot.Client
	endpoint string
	tell     func(endpoint string)
}

func (c *chosen) ActiveConnection() *grpc.ClientConn {
	c.tell(c.endpoint)
	return c.Client.ActiveConnection()
}

// The database is larger than the network buffers, so a member that is killed at the first
// bytes cannot have sent the last ones.
func TestLongIfAMemberIsKilledTheNextOneIsUsed(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	etcdtest.Fill(t, etcdtest.Client(t, servers.Endpoints()...), "/key/", 5000, 12_000)
	var used []string // the members whose streams were opened, in order
	src := source(servers.Endpoints()...)
	src.Dial = func(ctx context.Context, endpoint string) (snapshot.Client, error) {
		c, err := dial(ctx, endpoint)
		return &chosen{c, endpoint, func(e string) { used = append(used, e) }}, err
	}
	killed := false
	saved, err := snapshot.Save(t.Context(), src, store.NewFolder(t.TempDir()), snapshot.SaveOptions{Progress: func(done, _ int64) {
		if done > 0 && !killed {
			killed = true
			for _, m := range servers.Members {
				if m.Endpoint == used[0] {
					m.Kill()
				}
			}
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	if len(used) != 2 || saved.Manifest.Endpoint != used[1] || len(saved.Failed) != 1 || saved.Failed[0].Endpoint != used[0] || !saved.Manifest.Quorum {
		t.Errorf("streams of %v, taken from %s with quorum %t, failed %v; want the first replaced by the second",
			used, saved.Manifest.Endpoint, saved.Manifest.Quorum, saved.Failed)
	}
}
