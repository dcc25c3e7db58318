package everycommand_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// followAllSteps runs each command of a hint, with its files in a directory, and returns the outcome of the last one.
func followAllSteps(s *clitest.Session, dir, messages string) (last clitest.Outcome) {
	s.T.Helper()
	for line := range strings.Lines(messages) {
		if hint.IsCommand(line) {
			wantOutcome(s.T, last, 0)
			line = strings.Replace(line, " revision-", " "+filepath.Join(dir, "revision-"), 1)
			last = s.Run(append(clitest.ShellWords(strings.TrimSpace(line))[1:], "--yes")...)
		}
	}
	return last
}

func revisionNow(s *clitest.Session) int64 {
	s.T.Helper()
	resp, err := s.Client.Get(s.T.Context(), "none")
	if err != nil {
		s.T.Fatal(err)
	}
	return resp.Header.Revision
}

func raiseNoSpace(s *clitest.Session) {
	s.T.Helper()
	etcdtest.Until(s.T, "the alarm", func(ctx context.Context) bool {
		_, err := s.Client.Put(ctx, "large", strings.Repeat("x", 1<<20))
		return etcd.RefusesWrites(err)
	})
}

// withDeletedKeys returns a cluster whose 1,125 deleted keys do not fit beside their history, and the arguments that select them.
func withDeletedKeys(t *testing.T) (s *clitest.Session, dataDir string, selection []string) {
	t.Helper()
	c := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes, dataDir = smallQuota, cfg.Dir }})
	s = &clitest.Session{T: t, Endpoint: c.Endpoints()[0], Client: etcdtest.Client(t, c.Endpoints()...)}
	fillAndCommit(s, "/app/", 9)
	selection = []string{"--rev", fmt.Sprint(revisionNow(s)), "--prefix", "/app/", "--yes"}
	wantOutcome(t, s.Run("del", "--prefix", "/app/", "--yes"), 0)
	wantOutcome(t, s.Run("defrag"), 0) // commits, so the file no longer changes
	return s, dataDir, selection
}

func TestTheAdviceOfAPutBackSparesTheHistoryThatItReads(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"live", "directory", "alarm"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, dataDir, selection := withDeletedKeys(t)
			first, code := append([]string{"db", "put-back", "live"}, selection...), 5
			switch name {
			case "directory":
				first[2] = dataDir
			case "alarm":
				raiseNoSpace(s)
				first, code = append(first, "--ignore-space"), 1
			}
			refused, dir := s.Run(first...), t.TempDir()
			wantOutcome(t, refused, code, "do not compact yet")
			fromFile := followAllSteps(s, dir, refused.Err)
			wantOutcome(t, fromFile, 5, "--keep 0")
			wantOutcome(t, s.Run(first...), code, "do not compact yet") // it still finds the keys

			followFirstStep(s, fromFile.Err)
			wantOutcome(t, s.Run(append([]string{"db", "put-back", filepath.Join(dir, "revision-"+selection[1]+".db")}, selection...)...), 0)
			if n := s.Count(t.Context(), "/app/"); n != 1125 {
				t.Errorf("%d keys are back", n)
			}
		})
	}
	t.Run("the directory of another cluster", func(t *testing.T) {
		t.Parallel()
		_, dataDir, selection := withDeletedKeys(t)
		s, _, _ := withDeletedKeys(t)
		putBack := append([]string{"db", "put-back", dataDir}, selection...)
		refused := s.Run(putBack...)
		wantOutcome(t, refused, 5, "--keep 0")
		followFirstStep(s, refused.Err)
		wantOutcome(t, s.Run(putBack...), 0)
	})
}

func TestTheAdviceOfAMirrorIntoItsSourceSparesTheChangesThatItReads(t *testing.T) {
	t.Parallel()
	s := withSmallQuota(t)
	fillAndCommit(s, "/large/", 10) // in small values, because etcd needs several times the room of large ones
	wantOutcome(t, s.Run("del", "--prefix", "/large/", "--yes"), 0)
	first := revisionNow(s) + 1
	s.Put("/app/k", "early")
	s.Put("/app/k", "late")
	raiseNoSpace(s)
	mirror := []string{"make-mirror", s.Endpoint, "--prefix", "/app/", "--dest-prefix", "/copy/", "--rev", fmt.Sprint(first)}
	failed := s.Run(mirror...)
	wantOutcome(t, failed, 1, "alarm NOSPACE", "also the source")
	wantOutcome(t, followAllSteps(s, "", failed.Err), 0)

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); s.RunIn(ctx, &clitest.LockedBuffer{}, mirror...) }()
	defer func() { cancel(); <-ended }()
	etcdtest.Until(t, "both changes", func(ctx context.Context) bool {
		resp, err := s.Client.Get(ctx, "/copy/k")
		return err == nil && len(resp.Kvs) == 1 && resp.Kvs[0].Version == 2
	})
}
