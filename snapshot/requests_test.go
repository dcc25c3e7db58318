package snapshot_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// fillRepository adds backups to a bucket until it has n, each an hour older than the one
// before.
func fillRepository(t *testing.T, w *world, newest *repository.Manifest, n int) {
	t.Helper()
	at, err := store.Parse(w.url)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(w.server.Dir, at.Root, at.Prefix, newest.ClusterID)
	for i := 1; i < n; i++ {
		m := *newest
		m.CreatedAt = newest.CreatedAt.Add(time.Duration(-i) * time.Hour)
		m.Name = fmt.Sprintf("%s-%s-%08x", m.CreatedAt.Format("20060102T150405Z"), m.MemberID, i)
		m.Data = m.Name + ".db"
		raw, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, m.Name+".json"), raw, 0o600); err != nil {
			t.Fatal(err)
		}
		// A backup that arrives after the newest one costs a request, because its clock may be behind.
		if err := os.Chtimes(filepath.Join(dir, m.Name+".json"), m.CreatedAt, m.CreatedAt); err != nil {
			t.Fatal(err)
		}
		file, err := os.Create(filepath.Join(dir, m.Data))
		if err != nil {
			t.Fatal(err)
		}
		if err := file.Truncate(m.StoredBytes); err != nil { // sparse: nobody reads it
			t.Fatal(err)
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Requests to a store cost money. Of thousands of backups, commands only need the names and
// the newest manifests.
func TestTenTimesTheBackupsNeedNoMoreRequests(t *testing.T) {
	n := 60
	if fullRun {
		n = 600
	}
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	few, many := requestsAmong(t, server, n), requestsAmong(t, server, 10*n)
	if sent := many["restore latest"]; len(sent) > 20 { // leaves room for the later pages of listings
		t.Errorf("restore latest sends\n%s", strings.Join(sent, "\n"))
	}
	for command := range many {
		if len(many[command]) > len(few[command]) {
			t.Errorf("%s sends\n%s\ninstead of\n%s", command, strings.Join(many[command], "\n"), strings.Join(few[command], "\n"))
		}
	}
}

// requestsAmong returns the requests of some commands in a repository with n backups, without the later pages of listings.
func requestsAmong(t *testing.T, server *s3test.Server, n int) map[string][]string {
	w := newWorld(t, cluster(t, 1, 3), server)
	fillRepository(t, w, w.save(t).Manifest, n)
	repo := w.open(t, store.Options{Endpoint: w.s3.URL})
	prune := func(within time.Duration) func() error {
		return func() error {
			p, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Within: within, DryRun: true, Now: time.Now})
			if err == nil && len(p.Decisions) < n {
				err = fmt.Errorf("%d decisions", len(p.Decisions))
			}
			return err
		}
	}
	all, requests := time.Duration(n)*time.Hour, map[string][]string{}
	for _, tc := range []struct {
		name string
		do   func() error
	}{
		{"age", func() error {
			_, err := repository.Age(t.Context(), repo, "", time.Hour, 0, time.Now())
			return err
		}},
		{"restore latest", func() error {
			o, err := repository.OpenBackup(t.Context(), repo, "", "latest", repository.OpenOptions{})
			if err == nil {
				defer o.Close()
				_, err = repository.ReadPeaks(t.Context(), repo) // for the bump
			}
			return err
		}},
		{"prune that deletes nothing", prune(all)},
		{"prune that deletes two", prune(all - 150*time.Minute)},
		{"save", func() error {
			_, err := snapshot.Save(t.Context(), source(w.members.Endpoints()[0]), repo, w.options())
			return err
		}},
	} {
		before := len(w.s3.Requests())
		if err := tc.do(); err != nil {
			t.Fatalf("%s: %v", tc.name, err)
		}
		for _, r := range w.s3.Requests()[before:] {
			if !r.URL.Query().Has("continuation-token") {
				requests[tc.name] = append(requests[tc.name], r.Method+" "+r.URL.RequestURI())
			}
		}
	}
	return requests
}

// Without a stage, the stream is read as fast as the store accepts it. A stalled store
// therefore keeps the read transaction in etcd open.
func TestAStalledUploadEndsAfterMaxDuration(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	w := newWorld(t, cluster(t, 1, 3), server)
	w.s3.Add(faultproxy.Rule{Method: http.MethodPut, Stall: true})
	opts := w.options()
	opts.MaxDuration = time.Second
	repo := w.open(t, store.Options{Endpoint: w.s3.URL, StallTimeout: time.Minute, RetryFor: time.Second})
	if _, err := snapshot.Save(t.Context(), source(w.members.Endpoints()[0]), repo, opts); !errors.Is(err, snapshot.ErrTooLong) {
		t.Errorf("got %v, want ErrTooLong", err)
	}
}

// An unread pipe keeps the read transaction in etcd open, too.
func TestAnUnreadPipeEndsAfterMaxDuration(t *testing.T) {
	t.Parallel()
	src := source(cluster(t, 1, 3).Endpoints()...)
	r, w := io.Pipe()
	defer r.Close()
	done := make(chan error, 1)
	go func() {
		_, err := snapshot.SaveTo(t.Context(), src, w, snapshot.SaveOptions{MaxDuration: time.Second})
		done <- err
	}()
	select {
	case err := <-done:
		if !errors.Is(err, snapshot.ErrTooLong) {
			t.Errorf("got %v, want ErrTooLong", err)
		}
	case <-time.After(time.Minute):
		t.Error("it still waits for a reader")
	}
}

// The error of an interrupted stream does not suggest a flag that save ignores.
func TestAnInterruptedStreamIsReported(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 3)
	etcdtest.Fill(t, etcdtest.Client(t, c.Endpoints()...), "k/", 300, 1000)
	proxy := faultproxy.NewTCP(t, c.Endpoints()[0])
	proxy.Set(faultproxy.Faults{ToClient: faultproxy.Flow{CutAfter: 100_000}})
	_, err := snapshot.SaveFile(t.Context(), source(proxy.Addr()), filepath.Join(t.TempDir(), "x.db"), snapshot.SaveOptions{})
	err = etcd.Diagnose(t.Context(), etcd.Config{Endpoints: []string{proxy.Addr()}}, err)
	if !errors.Is(err, snapshot.ErrCut) || strings.Contains(hint.Of(err), "--command-timeout") || hint.Of(err) == "" {
		t.Errorf("%v, hint %q; want that the stream was cut", err, hint.Of(err))
	}
}
