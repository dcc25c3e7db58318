package utl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// restoreOptions are the flags of etcdutl's restore.
type restoreOptions struct {
	restore.Options
	peers string
}

// newRestoreCmd is used only under upstream's name: etcdkit has its own command.
func newRestoreCmd(t *tree) *cobra.Command {
	const defaultName, defaultPeerURL = "default", "http://localhost:2380"
	var o restoreOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile),
		Use:         "restore <filename> --data-dir {output dir} [options]", Short: "Create the data directory of a member from a snapshot",
		RunE: t.run(func(ctx context.Context, args []string) error { return upstreamRestore(ctx, t, o, args) }),
	}
	flags := cmd.Flags()
	flags.StringVar(&o.DataDir, "data-dir", "", "data directory to create (default NAME.etcd, from --name)")
	flags.StringVar(&o.WALDir, "wal-dir", "", "WAL directory, if it is not in the data directory")
	flags.StringVar(&o.Name, "name", defaultName, "name of the restored member")
	flags.BoolVar(&o.SkipHashCheck, "skip-hash-check", false, "do not verify the SHA-256 of the snapshot; a database from a data directory has none")
	flags.Uint64Var(&o.MmapSize, "initial-memory-map-size", backend.InitialMmapSize, "bytes of the database to map into memory at first; 0 for the default")
	flags.BoolVar(&o.Bump.Compacted, "mark-compacted", false, "mark all revisions before the bumped one as compacted; requires --bump-revision")
	flags.StringVar(&o.InitialCluster, "initial-cluster", defaultName+"="+defaultPeerURL, "all members of the new cluster, as NAME=PEER_URL, separated by commas")
	flags.StringVar(&o.Token, "initial-cluster-token", "etcd-cluster", "token of the new cluster; use the same token for all members")
	flags.StringVar(&o.peers, "initial-advertise-peer-urls", defaultPeerURL, "peer URLs of the restored member, separated by commas")
	flags.Uint64Var(&o.Bump.By, "bump-revision", 0, "number to add to the revision; requires --mark-compacted")
	app.Must(cmd.MarkFlagDirname("data-dir"))
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	return cmd
}

// upstreamRestore restores with upstream's order of checks and upstream's errors.
func upstreamRestore(ctx context.Context, t *tree, o restoreOptions, args []string) error {
	if len(args) != 1 {
		return badArgs("snapshot restore requires exactly one argument")
	}
	if (o.Bump.By > 0) != o.Bump.Compacted {
		return badArgs("--mark-compacted required if --revision-bump > 0")
	}
	t.SaveMemory()
	opts := o.Options
	opts.DataDir, opts.PeerURLs = cmp.Or(o.DataDir, o.Name+".etcd"), strings.Split(o.peers, ",")
	opts.Log, opts.Now = t.log(), t.Now
	src := &lazyFile{ctx: ctx, path: args[0]}
	r, err := restore.Run(ctx, restore.Source{Name: args[0], Reader: src}, opts)
	err = errors.Join(err, src.close())
	if err == nil {
		sources.WarnOfGaps(t.App, args[0], r.Report)
		return nil
	}
	return upstreamRestoreError(err, opts, src)
}

func upstreamRestoreError(err error, opts restore.Options, src *lazyFile) error {
	const trailer = 32
	switch {
	case errors.Is(err, restore.ErrWALDirExists) && opts.WALDir != "":
		return fmt.Errorf("wal-dir %q exists", opts.WALDir)
	case errors.Is(err, restore.ErrNotEmpty):
		return fmt.Errorf("data-dir %q not empty or could not be read", opts.DataDir)
	case src.opened && src.size < trailer:
		return fmt.Errorf("seek %s: invalid argument", src.path)
	case src.opened && !opts.SkipHashCheck && src.size%512 != trailer:
		return upstreamWords(restore.ErrNoTrailer)
	}
	return upstreamWords(err)
}

// lazyFile is a file that is opened on the first read, because upstream checks the
// target directory first.
type lazyFile struct {
	ctx    context.Context // belongs to the one restore
	path   string
	opened bool
	size   int64
	f      *os.File
	stop   func() bool // of sources.OpenUntil
}

// File opens the file.
func (l *lazyFile) File() (*os.File, error) {
	f, stop, err := sources.OpenUntil(l.ctx, l.path)
	if err != nil {
		return nil, err
	}
	l.f, l.stop = f, stop
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, &fs.PathError{Op: "read", Path: l.path, Err: syscall.EISDIR}
	case info.Mode().IsRegular():
		l.opened, l.size = true, info.Size()
	}
	return f, nil
}

// Read only satisfies io.Reader: the restore calls File instead.
func (l *lazyFile) Read([]byte) (int, error) { return 0, os.ErrInvalid }

func (l *lazyFile) close() error {
	if l.f == nil {
		return nil
	}
	l.stop()
	return l.f.Close()
}
