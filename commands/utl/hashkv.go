package utl

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

const hashKVHelp = `Computes the hash of the key history in a file, a backup or a data directory, as
"endpoint hashkv" does for a member. Compare two hashes only if both the
revision and the compact revision are equal. Nothing is changed.

Exit codes: 0 done; 1 failed; 2 wrong usage; 3 damaged or not a database; 4 the
file is unreadable, or locked by a running etcd for longer than --timeout.`

func newHashKVCmd(t *tree) *cobra.Command {
	var rev int64
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile),
		Use:         "hashkv <filename>", Short: "Print a hash of the keys and their history in a file", Args: cobra.ExactArgs(1),
		RunE: t.run(func(ctx context.Context, args []string) error { return runHashKV(ctx, t, args[0], rev) }),
	}
	cmd.Flags().Int64Var(&rev, "rev", 0, "maximum revision to hash (default the latest revision)")
	t.bindSource(cmd)
	return t.native(cmd, hashKVHelp, "  etcdkit hashkv backup.db\n  etcdkit hashkv backup.db --rev 1000 -o json", cobra.ExactArgs(1), output.Fields)
}

func runHashKV(ctx context.Context, t *tree, path string, rev int64) (err error) {
	if rev < 0 && !t.upstream() {
		return cli.Usagef("--rev %d: a revision cannot be negative", rev)
	}
	if err := t.checkFormat(); err != nil {
		return err
	}
	if err := t.exists(path); err != nil {
		return err
	}
	if t.upstream() && isEmpty(path) {
		return t.printEmptyHash(rev)
	}
	f, err := t.openToJudge(ctx, path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	update, done := t.meter("reading " + f.Path)
	opts := mvccdb.Options{Progress: update}
	if t.upstream() {
		opts.Damage = beyondMeta
	}
	h, err := f.HashKV(ctx, rev, opts)
	done()
	switch {
	case errors.Is(err, mvccdb.ErrCompacted), errors.Is(err, mvccdb.ErrFutureRevision):
		return t.revisionError(err)
	case err != nil:
		return t.judged(fmt.Errorf("%s: %w", f.Path, err))
	}
	if !t.upstream() {
		sources.NoteLog(ctx, t.App, f)
	}
	return t.print(hashKV{Hash: h.Hash, HashRevision: h.Revision, CompactRevision: h.CompactRevision}.result())
}

// isEmpty reports whether path is a regular file without a byte in it.
func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() == 0
}

// printEmptyHash prints the hash that upstream prints for an empty file. Upstream
// turns the file into an empty database first; this function does not change it.
func (t *tree) printEmptyHash(rev int64) error {
	const current, notCompacted = 1, -1
	if rev > current {
		return t.revisionError(mvccdb.ErrFutureRevision)
	}
	if rev == 0 {
		rev = current
	}
	sum := crc32.Checksum([]byte(mvccdb.KeyBucket), crc32.MakeTable(crc32.Castagnoli))
	return t.print(hashKV{Hash: sum, HashRevision: rev, CompactRevision: notCompacted}.result())
}

// revisionError returns the error for a revision that is not in the file.
func (t *tree) revisionError(err error) error {
	if !t.upstream() {
		return cli.Usage(err)
	}
	if errors.Is(err, mvccdb.ErrCompacted) {
		return fmt.Errorf("mvcc: %w", mvccdb.ErrCompacted)
	}
	return fmt.Errorf("mvcc: %w", mvccdb.ErrFutureRevision)
}

// hashKV is a hash as upstream encodes it.
type hashKV struct {
	Hash            uint32 `json:"hash"`
	HashRevision    int64  `json:"hashRevision"`
	CompactRevision int64  `json:"compactRevision"`
}

func (h hashKV) result() output.Result {
	row := []string{strconv.FormatUint(uint64(h.Hash), 10), strconv.FormatInt(h.HashRevision, 10), strconv.FormatInt(h.CompactRevision, 10)}
	return output.Result{
		JSON:   h,
		Simple: func(w io.Writer) { fmt.Fprintln(w, strings.Join(row, ", ")) },
		Fields: func(w io.Writer) {
			fmt.Fprintln(w, `"Hash" :`, h.Hash)
			fmt.Fprintln(w, `"Hash revision" :`, h.HashRevision)
			fmt.Fprintln(w, `"Compact revision" :`, h.CompactRevision)
		},
		Table: func() ([]string, [][]string) {
			return []string{"hash", "hash revision", "compact revision"}, [][]string{row}
		},
	}
}
