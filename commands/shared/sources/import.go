package sources

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// OpenForImport opens the second repository of a command for new backups, after Locate. They are compressed, encrypted and signed as its
// configuration says, except that an --encrypt-to of the command takes precedence. first has the flags without a prefix.
func (f *RepoFlags) OpenForImport(ctx context.Context, a *app.App, typed string, first *RepoFlags) (repo store.Store, c codec.Codec, err error) {
	var configured RepoFlags
	configured.BindSettings(&cobra.Command{})
	location, err := configured.Locate(a, typed)
	if err != nil {
		return nil, c, err
	}
	if first.FlagSet.Changed("encrypt-to") || len(configured.encryptTo) == 0 {
		configured.encryptTo = first.encryptTo
	}
	c.Recipients, err = configured.ReadRecipients(a)
	if err != nil {
		return nil, c, err
	}
	c.Compression = cmp.Or(configured.FlagSet.Lookup("compress").Value.String(), "zstd")
	if c.Compression == "none" {
		c.Compression = ""
	}
	f.signFlags = configured.signFlags
	repo, err = f.OpenTarget(ctx, a, location)
	return repo, c, err
}
