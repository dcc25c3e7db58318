package sources

import (
	"cmp"
	"context"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// OpenForImport opens the target of a copy for new backups. They are compressed, encrypted and signed as its configuration
// says, except that an --encrypt-to of the command takes precedence. to is what Locate has returned for typed.
func (f *RepoFlags) OpenForImport(ctx context.Context, a *app.App, typed string, to, from *Repo) (repo store.Store, c codec.Codec, err error) {
	given := Inputs{Settings: settings.Layer{"compress": {}, "encrypt-to": {}, "trust": {}, "sign-with": {}, "sign-password-file": {}}}
	keys, err := f.locate(a, given, typed)
	if err != nil {
		return nil, c, err
	}
	if from.Settings["encrypt-to"].Origin.Source == settings.FromFlag || len(keys.EncryptTo) == 0 {
		keys.EncryptTo = from.EncryptTo
	}
	c.Recipients, err = keys.ReadRecipients(a)
	if err != nil {
		return nil, c, err
	}
	c.Compression = cmp.Or(keys.Compress, "zstd")
	if c.Compression == "none" {
		c.Compression = ""
	}
	keys.Access, keys.prefix = to.Access, to.prefix
	repo, err = keys.OpenTarget(ctx, a)
	return repo, c, err
}
