package utl

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/testing/snapshottest"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// ownSources stands for another program, whose only backup has a name of its own.
type ownSources struct{ file string }

func (ownSources) Bind(*cobra.Command)                   {}
func (ownSources) Qualify(source string) (string, error) { return source, nil }
func (ownSources) Signing() (repository.Signing, error)  { return repository.Signing{}, nil }

func (ownSources) Split(source string) (string, repository.Moment, error) {
	return SplitMoment(source, time.Now())
}

func (s ownSources) Open(ctx context.Context, source string, opts repository.OpenOptions) (*repository.Opened, error) {
	if source != "vault://etcd/latest" {
		return nil, fmt.Errorf("unknown source %s", source)
	}
	return repository.SingleAt(ctx, s.file, nil).Open(ctx, source, opts)
}

func TestARestoreUsesTheSourcesOfAnotherProgram(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "backup.db")
	if err := os.WriteFile(file, snapshottest.Kubernetes(), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, source := range []string{"vault://etcd/latest", file} {
		a, dir := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Now: time.Now}), t.TempDir()
		a.Format, a.Global.Discover = output.JSON, "none"
		cmd := NativeSnapshot(a, ownSources{file})[1]
		cmd.SetArgs([]string{source, "--data-dir", dir})
		if err := cmd.ExecuteContext(t.Context()); err != nil || !datadir.Is(dir) {
			t.Errorf("%s was not restored: %v", source, err)
		}
	}
}
