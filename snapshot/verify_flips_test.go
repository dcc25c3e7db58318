package snapshot_test

import (
	"bytes"
	"crypto/sha256"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func verifyBytes(t *testing.T, b []byte, level repository.Level) *repository.Verification {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.db")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := verify.File(t.Context(), path, verify.Options{Level: level, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// internal/mvccdb tests bit flips that the SHA-256 does not reveal.
func TestLongVerifyCatchesEveryBitFlip(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const flips = 1000
	good := snapshottest.Kubernetes()
	r := rand.New(rand.NewPCG(3, 3))
	path := filepath.Join(t.TempDir(), "backup.db")
	for range flips {
		bit := r.IntN(len(good) * 8)
		bad := bytes.Clone(good)
		bad[bit/8] ^= 1 << (bit % 8)
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := verify.File(t.Context(), path, verify.Options{Now: time.Now})
		if err != nil || v.Result != repository.ResultBad {
			t.Errorf("bit %d of byte %d: %+v, %v; want it bad", bit%8, bit/8, v, err)
		}
	}
}

// etcd-io/etcd#21283: a verification checks the hash, the structure and every revision, and
// starts etcd from a restore.
func TestVerifyHashesDecodesAndRestores(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	good := snapshottest.Kubernetes()
	seal := func(b []byte) []byte {
		sum := sha256.Sum256(b[:len(b)-sha256.Size])
		return append(b[:len(b)-sha256.Size], sum[:]...)
	}
	const leaf, header = 40 * 4096, 16
	malformed := bytes.Clone(good)
	malformed[leaf+header+4]++ // where the first element says that its key is
	for name, tc := range map[string]struct {
		bytes []byte
		level repository.Level
		want  repository.Result
		says  string
	}{
		"an intact one, with a drill":          {good, repository.LevelRestored, repository.ResultOK, ""},
		"another hash":                         {snapshottest.Flip(good, 120_000), "", repository.ResultBad, "SHA-256"},
		"a broken structure with a valid hash": {seal(malformed), "", repository.ResultBad, "page 40"},
		"a zeroed page with a valid hash":      {seal(snapshottest.ZeroPage(good)), "", repository.ResultBad, "page 40"},
		"a revision that cannot be decoded":    {seal(undecodable(good)), "", repository.ResultBad, "cannot be decoded"},
	} {
		t.Run(name, func(t *testing.T) {
			v := verifyBytes(t, tc.bytes, tc.level)
			var said []string
			for _, c := range v.Checks {
				said = append(said, c.Detail)
			}
			if v.Result != tc.want || !strings.Contains(strings.Join(said, "\n"), tc.says) {
				t.Errorf("%s, checks %+v; want %s and %q", v.Result, v.Checks, tc.want, tc.says)
			}
		})
	}
}

// undecodable damages the first value that follows a revision key.
func undecodable(b []byte) []byte {
	b = bytes.Clone(b)
	key := []byte("\x00\x00\x00\x00\x00\x00\x00\x64_\x00\x00\x00\x00\x00\x00\x00\x00") // revision 100
	for at := 0; ; {
		i := bytes.Index(b[at:], key)
		if i < 0 {
			return b
		}
		at += i + len(key)
		if b[at] == 0x0a { // the value's first field, the key
			copy(b[at:], "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff")
		}
	}
}
