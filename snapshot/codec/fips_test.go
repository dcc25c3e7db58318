package codec_test

import (
	"crypto/fips140"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

func TestAForbiddenCipherIsNotDamage(t *testing.T) {
	t.Parallel()
	const strict = "fips140=only" // only works at the start of a process
	if os.Getenv("GODEBUG") != strict {
		self := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
		self.Env = append(os.Environ(), "GODEBUG="+strict)
		if out, err := self.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	_, _, err := codec.Decode(strings.NewReader("age-encryption.org/v1\n"), []age.Identity{new(age.X25519Identity)})
	if !fips140.Enforced() || !errors.Is(err, codec.ErrNoIdentity) || errors.Is(err, codec.ErrDamaged) {
		t.Errorf("got %v, want an unusable identity", err)
	}
}
