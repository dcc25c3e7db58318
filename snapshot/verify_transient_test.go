package snapshot_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// flaky is a folder that returns wrong data for the first reads.
type flaky struct {
	*store.Folder
	times int
}

func (s *flaky) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	body, size, err := s.Folder.Get(ctx, key)
	if err != nil || !strings.HasSuffix(key, ".db") || s.times == 0 {
		return body, size, err
	}
	s.times--
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader("x"), body), body}, size, nil
}

// Damaged data is read a second time before the result is stored, because that result would stand.
func TestATransientReadErrorIsNotDamage(t *testing.T) {
	for times, want := range map[int]repository.Result{1: repository.ResultOK, 2: repository.ResultBad} {
		repo, _ := saves(t, 1)
		b := only(t, repo)
		v, err := verify.Backup(t.Context(), &flaky{repo, times}, b, verify.Options{Now: time.Now})
		if err != nil || v.Result != want {
			t.Errorf("%d wrong reads: %+v, %v; want %s", times, v, err, want)
		}
		if good := only(t, repo).Good(); good != (want == repository.ResultOK) {
			t.Errorf("%d wrong reads: good is %t", times, good)
		}
	}
}
