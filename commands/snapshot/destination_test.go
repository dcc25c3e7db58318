package snapshot

import (
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// The new backup could be in clear text.
func TestTopDoesNotOfferThePlaceOfAnEncryptedBackup(t *testing.T) {
	t.Parallel()
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Environ: []string{"HOME=" + t.TempDir()}})
	for _, step := range []struct {
		recipients []string
		want       string
	}{{nil, "/old"}, {[]string{"age1"}, ""}, {nil, "/old"}} {
		destination{place: "/old"}.check(a, &snapshot.Saved{Manifest: &repository.Manifest{ClusterID: "c1", Recipients: step.recipients}})
		if got := OtherDestination(a, "c1", "backups/"); got != step.want {
			t.Errorf("after a backup for %q: got %q, want %q", step.recipients, got, step.want)
		}
	}
}
