package snapshot

import (
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
)

func TestTheSizeLimitOfARepositoryIsNotTheSizeOfASegment(t *testing.T) {
	t.Parallel()
	file, err := settings.Parse("c.yaml", []byte("repositories: {main: {url: bk/, maxSize: 50GiB}}"))
	if err != nil {
		t.Fatal(err)
	}
	a := &app.App{Global: settings.Flags{File: file}}
	f := sources.RepoFlags{FlagSet: newSnapshotArchiveCmd(a).Flags()}
	_, err = f.Locate(a, "@main")
	if flag := f.FlagSet.Lookup("max-size"); err != nil || flag.Value.String() != flag.DefValue {
		t.Errorf("--max-size is %s, %v; want its default", flag.Value, err)
	}
}
