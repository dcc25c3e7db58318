package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/listing"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

const dbWALHelp = `Lists the entries of a write-ahead log (WAL): index, term, operation, key and
size, never a value. DIR is a data directory, or the directory of its WAL. The list
shows where the WAL is damaged, and continues after that place. An entry is a
request: the WAL does not say whether etcd has refused it.

Exit codes: 0 listed; 2 wrong usage; 3 damaged; 4 the WAL is missing or
unreadable.`

func newDBWALCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFolder).Lists(),
		Use:         "wal DIR", Short: "List the entries of a WAL, and where it is damaged", Long: dbWALHelp,
		Example: "  etcdkit db wal /var/lib/etcd | tail\n  etcdkit db wal /var/lib/etcd -o json",
		Args:    cobra.ExactArgs(1),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return runDBWAL(ctx, a, args[0]) }),
	}
}

// walEntry is an entry of a WAL, or a damaged place between two entries.
type walEntry struct {
	Index     uint64 `json:"index"` // 0 for damage
	Term      uint64 `json:"term"`
	Operation string `json:"operation"` // such as put, txn or lease-grant, or "damage"
	Key       string `json:"key"`       // the first one that the request may write
	Writes    int    `json:"writes"`    // number of puts and deletions in all branches
	Bytes     int    `json:"bytes"`
	Replaced  bool   `json:"replaced,omitempty"` // it was never committed, and a later leader has overwritten it
	Damage    string `json:"damage,omitempty"`   // with the file and the offset
}

func runDBWAL(ctx context.Context, a *app.App, dir string) (err error) {
	if err := sources.Refuse(a, dir, sources.DataDir|sources.Folder); err != nil {
		return sources.Unreachable(err)
	}
	l, err := readWAL(ctx, dir, "")
	if errors.Is(err, fs.ErrNotExist) {
		err = hint.With(err, "name a data directory, or the directory in etcd's --wal-dir flag")
	}
	if err != nil {
		return cli.CannotTell(err)
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	err = listing.Result[walEntry]{
		Each:   func(fn func(walEntry) error) error { return eachWALEntry(ctx, l, fn) },
		Text:   walEntry.text,
		Header: []string{"index", "term", "operation", "size", "key"},
		Row: func(e walEntry) []string {
			if e.Damage != "" {
				return []string{"", "", "DAMAGE", "", e.Damage}
			}
			return []string{formatUint(e.Index), formatUint(e.Term), e.Operation, strconv.Itoa(e.Bytes), e.subject()}
		},
	}.Print(a)
	if l.Torn {
		a.Note("the last record is incomplete, as after a power failure; etcd drops it")
	}
	if err != nil || len(l.Faults) == 0 {
		return err
	}
	if !datadir.Is(dir) {
		return cli.Verdict(hint.With(l.Faults[0], "stop etcd, and recover the data directory:%s", ondisk.RescueCommand(rescue.Source{Path: "DATADIR", WALDir: dir})))
	}
	return cli.Verdict(hint.With(l.Faults[0], "%s", damage.Advice(ctx, a, rescue.Source{Path: dir})))
}

// readWAL reads the WAL in a folder, or that of a data directory, which is in walDir unless that is "".
// While etcd runs, an incomplete end does not count as damage.
func readWAL(ctx context.Context, dir, walDir string) (*wal.Log, error) {
	folder := dir
	if parts, err := datadir.Find(dir); err == nil {
		folder = parts.WAL(walDir)
	}
	l, err := wal.Read(ctx, folder)
	if err != nil || len(l.Faults) == 0 || !damage.InUse(dir) {
		return l, err
	}
	for len(l.Faults) > 0 && l.Faults[len(l.Faults)-1].Entries == len(l.Entries) {
		l.Faults = l.Faults[:len(l.Faults)-1]
	}
	return l, nil
}

func eachWALEntry(ctx context.Context, l *wal.Log, fn func(walEntry) error) error {
	faults := l.Faults
	for i := 0; i < len(l.Entries) || len(faults) > 0; {
		var row walEntry
		if len(faults) > 0 && faults[0].Entries <= i {
			row = walEntry{Operation: "damage", Damage: fmt.Sprintf("byte %d of %s: %s", faults[0].Offset, filepath.Base(faults[0].File), faults[0].What)}
			faults = faults[1:]
		} else {
			e := &l.Entries[i]
			i++
			loaded, err := e.Load()
			if err != nil {
				return err
			}
			row = walEntry{Index: e.Index, Term: e.Term, Operation: "unknown", Bytes: int(e.Size), Replaced: e.Replaced}
			if request, err := wal.Decode(loaded); err == nil {
				row.describe(request)
			}
		}
		if err := cmp.Or(context.Cause(ctx), fn(row)); err != nil {
			return err
		}
	}
	return nil
}

func (e *walEntry) describe(request wal.Request) {
	writes := request.Writes()
	e.Operation, e.Writes = request.Operation(), len(writes)
	if len(writes) == 0 {
		return
	}
	e.Key = keyViewOf(dbfile.KeyInfo{Key: writes[0].Key}, "").Key
	if request.V3.GetTxn() != nil {
		e.Operation += map[bool]string{true: "-delete", false: "-put"}[writes[0].Put == nil]
	}
}

// subject returns the key with what else people need to know.
func (e walEntry) subject() string {
	text := e.Key
	if e.Writes > 1 {
		text += " and " + output.Count(e.Writes-1, "more write")
	}
	if e.Replaced {
		text += " (replaced by a later leader)"
	}
	return text
}

func (e walEntry) text() string {
	if e.Damage != "" {
		return "DAMAGE at " + output.Printable(e.Damage)
	}
	return fmt.Sprintf("%9d %4d  %-16s %9s  %s", e.Index, e.Term, e.Operation, output.Bytes(int64(e.Bytes)), output.Printable(e.subject()))
}
