package everycommand_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

const smallQuota = 16 << 20

func withSmallQuota(t *testing.T) *clitest.Session {
	t.Helper()
	c := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = smallQuota }})
	return &clitest.Session{T: t, Endpoint: c.Endpoints()[0], Client: etcdtest.Client(t, c.Endpoints()...)}
}

// fillAndCommit writes megabytes below a prefix, and waits until etcd counts them.
func fillAndCommit(s *clitest.Session, prefix string, megabytes int) {
	s.T.Helper()
	etcdtest.Fill(s.T, s.Client, prefix, 125*megabytes, 8000)
	etcdtest.Until(s.T, "a commit", func(ctx context.Context) bool {
		status, err := s.Client.Status(ctx, s.Endpoint)
		return err == nil && status.DbSizeInUse >= int64(megabytes)*1_000_000
	})
}

func wantOutcome(t *testing.T, got clitest.Outcome, code int, texts ...string) {
	t.Helper()
	if got.Code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got.Err, text) }) {
		t.Fatalf("exit code %d, want %d and %q\n%s", got.Code, code, texts, got.Err)
	}
}

// followFirstStep runs the first command of a hint.
func followFirstStep(s *clitest.Session, messages string) {
	s.T.Helper()
	for line := range strings.Lines(messages) {
		if hint.IsCommand(line) {
			wantOutcome(s.T, s.Run(append(clitest.ShellWords(strings.TrimSpace(line))[1:], "--yes")...), 0)
			return
		}
	}
	s.T.Fatalf("no command in:\n%s", messages)
}

// mirrorOnce runs make-mirror until it fails, or the destination has all keys.
func mirrorOnce(from, to *clitest.Session, flags ...string) (got clitest.Outcome) {
	ctx, cancel := context.WithCancel(from.T.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		got = from.RunIn(ctx, &clitest.LockedBuffer{}, append([]string{"make-mirror", to.Endpoint, "--prefix", "/app/"}, flags...)...)
	}()
	etcdtest.Until(from.T, "the first copy", func(ctx context.Context) bool {
		select {
		case <-ended:
			return true
		default:
			return to.Count(ctx, "/app/") == from.Count(ctx, "/app/")
		}
	})
	cancel()
	<-ended
	return got
}

func TestWritesThatDoNotFitTheQuotaAreRefusedUntilTheAdviceIsFollowed(t *testing.T) {
	t.Parallel()
	source := clitest.NewSession(t)
	fillAndCommit(source, "/app/", 8)
	file := filepath.Join(t.TempDir(), "s.db")
	wantOutcome(t, source.Run("snapshot", "save", file), 0)
	withHistory := func(t *testing.T) *clitest.Session {
		s := withSmallQuota(t)
		fillAndCommit(s, "/old/", 10)
		wantOutcome(t, s.Run("del", "--prefix", "/old/", "--yes"), 0)
		return s
	}
	putBack := slices.Clip([]string{"db", "put-back", file, "--prefix", "/app/", "--yes"})

	t.Run("put-back", func(t *testing.T) {
		t.Parallel()
		s := withHistory(t)
		wantOutcome(t, s.Run(append(putBack, "--dry-run")...), 5, "quota of 16 MiB")
		refused := s.Run(append(putBack, "--force")...)
		wantOutcome(t, refused, 5, "quota of 16 MiB", "--ignore-space")
		if n := s.Count(t.Context(), "/app/"); n != 0 {
			t.Fatalf("it has written %d keys", n)
		}
		followFirstStep(s, refused.Err)
		wantOutcome(t, s.Run(putBack...), 0)
	})
	t.Run("no compaction is advised in vain", func(t *testing.T) {
		t.Parallel()
		large := clitest.NewSession(t)
		etcdtest.Fill(t, large.Client, "/app/", 2000, 10<<10)
		refused := mirrorOnce(large, withSmallQuota(t))
		wantOutcome(t, refused, 5, "not even an empty database")
		if strings.Contains(refused.Err, "--compact") {
			t.Error(refused.Err)
		}
	})
	t.Run("free pages are room", func(t *testing.T) {
		t.Parallel()
		s := withHistory(t)
		status, err := s.Client.Status(t.Context(), s.Endpoint)
		if err != nil {
			t.Fatal(err)
		}
		wantOutcome(t, s.Run("compaction", "--physical", fmt.Sprint(status.Header.Revision), "--yes"), 0)
		etcdtest.Until(t, "the free pages", func(ctx context.Context) bool {
			s.Put("commit", "")
			status, err := s.Client.Status(ctx, s.Endpoint)
			return err == nil && status.DbSizeInUse < 1<<20
		})
		wantOutcome(t, s.Run(putBack...), 0)
	})
	t.Run("make-mirror", func(t *testing.T) {
		t.Parallel()
		s, from := withHistory(t), *source
		from.T = t
		refused := mirrorOnce(&from, s, "--force")
		wantOutcome(t, refused, 5, "quota of 16 MiB", "etcdkit --endpoints="+s.Endpoint+" defrag-all")
		followFirstStep(&from, refused.Err)
		if got := mirrorOnce(&from, s); s.Count(t.Context(), "/app/") != 1000 {
			t.Errorf("the copy is incomplete:\n%s", got.Err)
		}
	})
	t.Run("alarm", func(t *testing.T) {
		t.Parallel()
		s, from := withSmallQuota(t), *source
		from.T = t
		raiseNoSpace(s)
		wantOutcome(t, s.Run(append(putBack, "--ignore-space")...), 1, "alarm NOSPACE", "etcdkit alarm recover")
		wantOutcome(t, mirrorOnce(&from, s, "--ignore-space"), 1, "alarm NOSPACE", "etcdkit --endpoints="+s.Endpoint+" alarm recover")
	})
}

func TestTheEstimateOfWritesIsCloseToWhatEtcdStores(t *testing.T) {
	t.Parallel()
	for _, size := range []int{10, 300, 1300, 2100, 8000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			s, keys := clitest.NewSession(t), min(5000, 4_000_000/size)
			var load etcd.Load
			for range keys {
				load.Add(len("/app/000000") + size)
			}
			etcdtest.Fill(t, s.Client, "/app/", keys, size)
			etcdtest.Until(t, "a size within 15% of the estimate", func(ctx context.Context) bool {
				s.Put("commit", "") // frees the pages that earlier commits have replaced
				status, err := s.Client.Status(ctx, s.Endpoint)
				return err == nil && status.DbSizeInUse > load.Bytes*85/100 && status.DbSizeInUse < load.Bytes*115/100
			})
		})
	}
}
