package db

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/listing"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

const dbKeysHelp = `Lists the live keys of a database with the sizes of their values, never the
values. The keys are sorted, which needs memory for all their names. With
--by-revision, they are in the order of their last change, and etcdkit needs only
16 bytes of memory for each key. For Kubernetes objects, use "etcdkit kube get
--from SOURCE".

` + sources.Help + `

Exit codes: 0 listed; 2 wrong usage, or the revision is not in the file; 3
damaged or not a database; 4 the file is unreadable or locked.`

type dbKeysOptions struct {
	prefix     string
	rev        int64
	byRevision bool
}

func newDBKeysCmd(a *app.App) *cobra.Command {
	d := &sources.Database{App: a}
	var o dbKeysOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSource).FlagTakes("prefix", app.ArgSourceKey).Lists(),
		Use:         "keys SOURCE", Short: "List the live keys", Long: dbKeysHelp,
		Example: "  etcdkit db keys backup.db --prefix /registry/secrets/\n  etcdkit db keys backup.db --rev 1000 -o json",
		Args:    cobra.ExactArgs(1),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			if o.rev < 0 {
				return cli.Usagef("--rev %d: a revision cannot be negative", o.rev)
			}
			d.Revision = o.rev
			err := d.ShowIntact(ctx, a, args[0], func() error {
				return d.With(ctx, args[0], func(f *dbfile.File, update progress.Func) error {
					return printFileKeys(ctx, d, f, dbfile.KeysOptions{Prefix: []byte(o.prefix), Revision: o.rev, Sorted: !o.byRevision, Progress: update})
				})
			})
			if errors.Is(err, mvccdb.ErrCompacted) || errors.Is(err, mvccdb.ErrFutureRevision) {
				return cli.Usage(err)
			}
			return err
		}),
	}
	d.Bind(cmd)
	cmd.Flags().StringVar(&o.prefix, "prefix", "", "list only keys with this prefix")
	cmd.Flags().Int64Var(&o.rev, "rev", 0, "list the keys at this revision (default the latest revision)")
	cmd.Flags().BoolVar(&o.byRevision, "by-revision", false, "list the keys in the order of their last change, which needs less memory")
	return cmd
}

// keyView is a key for programs.
type keyView struct {
	Key       string `json:"key"`
	KeyBase64 []byte `json:"keyBase64,omitempty"` // set if the key is not valid UTF-8
	keyRevision
}

// keyRevision is a revision of a key for programs.
type keyRevision struct {
	CreateRevision int64  `json:"createRevision"`
	ModRevision    int64  `json:"modRevision"`
	Version        int64  `json:"version"`
	Lease          string `json:"lease"`
	ValueBytes     int    `json:"valueBytes"`
}

// keyViewOf returns the view of a key. Its size replaces a token that is the name of an
// OpenShift object, unless the user has asked for exactly this key.
func keyViewOf(k dbfile.KeyInfo, asked string) keyView {
	v := keyView{
		Key:            string(k.Key),
		CreateRevision: k.CreateRevision, ModRevision: k.ModRevision,
		Version: k.Version, Lease: output.ID(uint64(k.Lease)), ValueBytes: k.ValueBytes,
	}
	if v.Key != asked {
		v.Key = kube.ShownKey(k.Key)
	}
	if !utf8.ValidString(v.Key) {
		v.Key, v.KeyBase64 = strconv.Quote(v.Key), k.Key
	}
	return v
}

// printFileKeys prints the keys while it reads them.
func printFileKeys(ctx context.Context, d *sources.Database, f *dbfile.File, opts dbfile.KeysOptions) error {
	return listing.Result[keyView]{
		Each: func(fn func(keyView) error) error {
			return f.Keys(ctx, opts, func(k dbfile.KeyInfo) error {
				d.EndProgress()
				return fn(keyViewOf(k, string(opts.Prefix)))
			})
		},
		Text: func(k keyView) string {
			return fmt.Sprintf("%9s  %s", output.Bytes(int64(k.ValueBytes)), output.Printable(k.Key))
		},
		Header:   []string{"key", "create revision", "mod revision", "version", "lease", "value bytes"},
		Optional: []string{"lease", "version", "create revision", "mod revision"},
		Row: func(k keyView) []string {
			return []string{
				k.Key, strconv.FormatInt(k.CreateRevision, 10), strconv.FormatInt(k.ModRevision, 10),
				strconv.FormatInt(k.Version, 10), k.Lease, strconv.Itoa(k.ValueBytes),
			}
		},
	}.Print(d.App)
}
