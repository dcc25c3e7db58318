package snapshot

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
)

func TestTheSizeLimitOfARepositoryIsNotTheSizeOfASegment(t *testing.T) {
	t.Parallel()
	file, err := settings.Parse("c.yaml", []byte("repositories: {main: {url: bk/, maxSize: 50GiB}}"))
	if err != nil {
		t.Fatal(err)
	}
	a := &app.App{Env: &cli.Env{}, Global: settings.Flags{File: file}}
	cmd := &cobra.Command{}
	f := &archiveFlags{}
	f.bind(cmd)
	r, err := f.Locate(a, "@main")
	if err != nil || f.maxSize != 0 || !r.Keep.IsZero() {
		t.Errorf("--max-size is %d, the settings are %+v, %v; want the default, and no rule", f.maxSize, r, err)
	}
}
