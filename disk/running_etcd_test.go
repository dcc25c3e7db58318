//go:build unix

package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
)

// The lock of a database is tried without following a link or waiting at a pipe.
func TestTheLockOfADatabaseIsTried(t *testing.T) {
	outside := t.TempDir()
	for name, tc := range map[string]struct {
		make  func(dir string) error
		found bool
		sign  string
	}{
		"no data":          {func(string) error { return nil }, false, ""},
		"a file instead":   {func(dir string) error { return os.WriteFile(filepath.Join(dir, "member"), nil, 0o600) }, false, ""},
		"the lock is free": {func(dir string) error { return makeDatabase(t, dir, false) }, false, ""},
		"held":             {func(dir string) error { return makeDatabase(t, dir, true) }, true, ""},
		"behind a link": {func(dir string) error {
			return errors.Join(makeDatabase(t, outside, true), os.Symlink(filepath.Join(outside, "member"), filepath.Join(dir, "member")))
		}, false, "symbolic link"},
		"a pipe instead": {func(dir string) error {
			snap := filepath.Join(dir, "member", "snap")
			return errors.Join(os.MkdirAll(snap, 0o700), unix.Mkfifo(filepath.Join(snap, "db"), 0o600))
		}, false, "regular"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := tc.make(dir); err != nil {
				t.Fatal(err)
			}
			at, err := dirfd.Open(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer at.Close()
			var s sight
			done := make(chan struct{})
			go func() { s.lookAtLock(at, dir); close(done) }()
			select {
			case <-done:
			case <-time.After(time.Minute):
				t.Fatal("it waits")
			}
			sign := strings.Join(s.signs, "; ")
			if (len(s.found) == 1) != tc.found || (sign == "") != (tc.sign == "") || !strings.Contains(sign, tc.sign) {
				t.Errorf("found %v, sign %q; want found %v, sign %q", s.found, sign, tc.found, tc.sign)
			}
		})
	}
}

// makeDatabase makes a database, and keeps it open for the rest of the test on demand.
func makeDatabase(t *testing.T, dir string, held bool) error {
	snap := filepath.Join(dir, "member", "snap")
	if err := os.MkdirAll(snap, 0o700); err != nil {
		return err
	}
	db, err := bbolt.Open(filepath.Join(snap, "db"), 0o600, nil)
	if err != nil || !held {
		return errors.Join(err, db.Close())
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Error(err)
		}
	})
	return nil
}

// A sign of an etcd reduces the load, and refuses what has no reduced form.
func TestOnlyASignOfAnEtcdReducesTheLoad(t *testing.T) {
	sign := sight{signs: []string{"x"}}
	for name, tc := range map[string]struct {
		opts    Options
		seen    sight
		gentle  bool
		refused bool
	}{
		"all was seen":                   {Options{}, sight{}, false, false},
		"some processes were not":        {Options{}, sight{unseen: 2}, false, false},
		"a sign":                         {Options{}, sign, true, false},
		"with --force":                   {Options{Force: true}, sign, false, false},
		"a pattern without reduced load": {Options{Pattern: WAL}, sign, false, true},
		"several writers":                {Options{Jobs: 2}, sign, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			opts, err := tc.opts.complete()
			if err != nil {
				t.Fatal(err)
			}
			got, err := opts.reduceFor(tc.seen, tc.opts)
			if errors.Is(err, ErrEtcdUnseen) != tc.refused || (err != nil) != tc.refused || got.Gentle != tc.gentle {
				t.Errorf("gentle %v, %v; want gentle %v, refused %v", got.Gentle, err, tc.gentle, tc.refused)
			}
			if got.Gentle && got.Rounds*int(got.Size) != gentleRounds*gentleWrites*got.Block {
				t.Errorf("%d rounds of %d bytes are not reduced", got.Rounds, got.Size)
			}
		})
	}
}
