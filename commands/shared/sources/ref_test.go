package sources

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestParse(t *testing.T) {
	t.Parallel()
	const cluster, name = "0123456789abcdef", "20260102T030405Z-8e9e05c52164694d-0a1b2c3d"
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]Ref{
		"a.db":                           {Location: "a.db"},
		"@main":                          {Location: "@main"},
		"s3://20260131":                  {Location: "s3://20260131"},
		"r/latest/":                      {Location: "r/latest/"},
		"r/@5/":                          {Location: "r/@5/"},
		"latest":                         {Location: "./", Backup: Latest},
		"@main/0a1b2c3d":                 {Location: "@main/", Backup: "0a1b2c3d"},
		"/r/" + cluster:                  {Location: "/r/", Cluster: cluster},
		"s3://b/" + cluster + "/" + name: {Location: "s3://b/", Cluster: cluster, Backup: name},
		"r/" + cluster + "/@7":           {Location: "r/", Cluster: cluster, Moment: repository.Moment{Revision: 7}},
		"r/@end":                         {Location: "r/", Moment: repository.Moment{Revision: changelog.End}},
		"r/@6m":                          {Location: "r/", Moment: repository.Moment{Time: now.Add(-6 * time.Minute)}},
	} {
		for _, text := range []string{text, want.String()} {
			if got, err := parseRef(text, now); got != want || err != nil {
				t.Errorf("%s: got %#v, %v; want %#v", text, got, err, want)
			}
		}
	}
	for _, text := range []string{"r/@0", "r/@soon", "r/@12:00"} {
		if got, err := parseRef(text, now); !errors.Is(err, cli.ErrUsage) || got != (Ref{Location: text}) {
			t.Errorf("%s: got %#v, %v; want a usage error and a path", text, got, err)
		}
	}
}

func TestAFolderOfBackupsIsToldFromADataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, step := range []struct {
		add  string
		want Kind
	}{{"other", Folder}, {"snap", DataDir}, {"0123456789abcdef", Repository}, {"member/wal", DataDir}} {
		if err := os.MkdirAll(filepath.Join(dir, step.add), 0o700); err != nil {
			t.Fatal(err)
		}
		if got, err := KindAt(dir); got != step.want {
			t.Errorf("with %s: got %v, %v; want %v", step.add, got, err, step.want)
		}
	}
}
