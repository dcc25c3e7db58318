package db

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

const dbRankHelp = `Ranks the data directories of a cluster that has lost its quorum, and shows
which one to recover from: the undamaged directory whose write-ahead log ends
with the highest raft term and index. A restore from it applies the whole WAL.
The choice is left to you if the histories differ, as after --force-new-cluster,
if members have applied the same entries but contain different keys, or if a
damaged directory has writes that the others lack, even if only in its WAL.
A directory whose keys contradict its WAL is damaged, unless you add --force.
A snapshot file counts as a directory whose log has no further entries.
Sources of different clusters are not ranked.

Exit codes: 0 a directory is usable; 2 wrong usage; 3 all directories are
damaged; 4 a directory is unreadable or locked by a running etcd, or the choice
is unclear.`

func newDBRankCmd(a *app.App) *cobra.Command {
	d := &sources.Database{App: a}
	var walDirs []string
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFolder, app.ArgMore).Lists(),
		Use:         "rank DIR...", Short: "Find the best data directory to recover a cluster from", Long: dbRankHelp,
		Example: "  etcdkit db rank /mnt/m1/etcd /mnt/m2/etcd /mnt/m3/etcd",
		Args:    app.Named(cobra.MinimumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			places, err := placesOf(args, walDirs)
			if err != nil {
				return cli.Usage(err)
			}
			return runDBRank(ctx, a, places, d.Wait)
		}),
	}
	d.BindTimeout(cmd)
	cmd.Flags().StringArrayVar(&walDirs, "wal-dir", nil,
		`WAL directory of a DIR; repeat the flag for each DIR, in the same order; "" if the DIR contains its WAL`)
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	return cmd
}

// placesOf pairs data directories with their WAL directories.
func placesOf(dirs, walDirs []string) ([]dbfile.Place, error) {
	if len(walDirs) > 0 && len(walDirs) != len(dirs) {
		return nil, fmt.Errorf("got %s of --wal-dir for %s: give one for each directory, in the same order", output.Count(len(walDirs), "value"), output.Count(len(dirs), "data directory"))
	}
	places := make([]dbfile.Place, len(dirs))
	for i, dir := range dirs {
		places[i].DataDir = dir
		if len(walDirs) > 0 {
			places[i].WALDir = walDirs[i]
		}
	}
	return places, nil
}

func runDBRank(ctx context.Context, a *app.App, places []dbfile.Place, wait time.Duration) (verdict error) {
	refused, err := refuseOtherKinds(a, places)
	if err != nil {
		return err
	}
	isForced := map[string]bool{}
	all, best, err := dbfile.Compare(ctx, places, wait, func(p dbfile.Place) (string, error) {
		ruling, err := damage.Judge(ctx, a, rescue.Source{Path: p.DataDir, WALDir: p.WALDir})
		ruling.Warn(a)
		isForced[p.DataDir] = ruling.IsForced
		return ruling.Damage, err
	})
	mixed := errors.Is(err, dbfile.ErrClusters) || errors.Is(err, dbfile.ErrUndecided)
	if err != nil && !mixed {
		return err
	}
	for i, c := range all {
		if refused[i] != nil && c.Unread {
			c.Problem = refused[i].Error()
		}
	}
	v := comparisonOf(all, best)
	v.undecided = mixed
	if best >= 0 {
		v.adviseRestore(a.Global.Node(), all[best], isForced[v.Best])
		warnOfHiddenWrites(a, all)
	}
	if err := a.Print(output.Result{JSON: v, Simple: v.simple, Table: v.table, WideOnly: wideInRank(), Optional: optionalInRank()}); err != nil {
		return err
	}
	if damaged := damagedFirst(all); best < 0 && damaged != nil && !errors.Is(err, dbfile.ErrClusters) {
		defer func() { verdict = hint.Append(verdict, damage.Advice(ctx, a, damaged...)) }()
	}
	unread, way := 0, ""
	for i, c := range all {
		if c.Unread {
			unread++
		}
		if kind, ok := errors.AsType[*sources.KindError](refused[i]); ok && kind.Kind.Has(sources.Files|sources.Backup) {
			way = "to rank " + c.DataDir + ", write it to a plain file first:" + hint.Command("etcdkit", "snapshot", "copy", c.DataDir, "plain.db")
		}
		if c.NoLog {
			way = "name a write-ahead log outside of its data directory with --wal-dir"
		}
	}
	switch {
	case mixed:
		return cli.CannotTell(err)
	case unread > 0: // an unread directory may be the best one
		return cli.CannotTell(hint.With(fmt.Errorf("%d of %s could not be read", unread, output.Count(len(all), "data directory")), "%s", way))
	case best < 0:
		return cli.Verdict(errors.New("no data directory is usable for recovery"))
	}
	return nil
}

// warnOfHiddenWrites names the rescue beside the best directory, if the end of another one is unknown.
func warnOfHiddenWrites(a *app.App, all []*dbfile.Candidate) {
	for _, c := range all {
		if c.Log != nil && c.Log.Damage != "" {
			a.Warn("the damaged WAL of %s may have had later writes; to see what all directories give together, run:%s", c.DataDir, ondisk.RescueCommand(damagedFirst(all)...))
			return
		}
	}
}

// refuseOtherKinds returns for each place why its kind cannot be ranked, or nil. Such a place counts as unreadable, so the others are
// still ranked. Only a usage error ends the command.
func refuseOtherKinds(a *app.App, places []dbfile.Place) (refused []error, _ error) {
	for _, p := range places {
		err := sources.Refuse(a, p.DataDir, sources.DataDir|sources.Folder|sources.File|sources.Pipe)
		if errors.Is(err, cli.ErrUsage) {
			return nil, err
		}
		refused = append(refused, err)
	}
	return refused, nil
}

// damagedFirst returns all directories as the sources of a rescue, or nil if none is damaged.
func damagedFirst(all []*dbfile.Candidate) []rescue.Source {
	var damaged, others []rescue.Source
	for _, c := range all {
		switch source := (rescue.Source{Path: c.DataDir, WALDir: c.WALDir}); {
		case !datadir.Is(c.DataDir):
		case c.Usable() || c.Locked || (c.NoLog && c.Problem == c.LogError):
			others = append(others, source)
		default:
			damaged = append(damaged, source)
		}
	}
	if damaged == nil {
		return nil
	}
	return append(damaged, others...)
}

// comparison is what db rank shows.
type comparison struct {
	Best        string          `json:"best"`    // "" if no directory is usable
	Restore     string          `json:"restore"` // command that restores from Best, "" without Best
	Directories []candidateView `json:"directories"`

	undecided bool       // several directories are usable, but the best one is unclear
	steps     hint.Steps // replace Restore on a node
}

type candidateView struct {
	DataDir       string `json:"dataDir"`
	WALDir        string `json:"walDir"` // "" if DataDir contains the log
	Usable        bool   `json:"usable"`
	Diverged      bool   `json:"diverged"` // another directory has applied the same entries, but contains other keys
	Problem       string `json:"problem"`
	Member        string `json:"member"`
	ClusterID     string `json:"clusterID"`
	Term          uint64 `json:"term"`
	AppliedIndex  uint64 `json:"appliedIndex"`
	CommitIndex   uint64 `json:"commitIndex"`
	LastTerm      uint64 `json:"lastTerm"`
	LastIndex     uint64 `json:"lastIndex"`
	Revision      int64  `json:"revision"`
	Keys          int    `json:"keys"`
	HashKV        uint32 `json:"hashKV"`
	LogProblem    string `json:"logProblem"`
	UnappliedWALs uint64 `json:"unappliedEntries"`
	BeyondCommit  uint64 `json:"entriesBeyondCommit"`
}

// adviseRestore adds the way to restore from the best directory.
func (v *comparison) adviseRestore(node distro.Node, best *dbfile.Candidate, isForced bool) {
	var flags []string
	if best.IsFile && !best.HasHash {
		flags = append(flags, "--skip-hash-check")
	}
	if isForced {
		flags = append(flags, "--force")
	}
	v.Restore = strings.Join(append([]string{dbfile.RestoreCommand(best.DataDir, best.WALDir)}, flags...), " ")
	if node.DataDir == "" {
		return
	}
	source := []string{best.DataDir}
	if best.WALDir != "" {
		source = append(source, "--source-wal-dir", best.WALDir)
	}
	v.steps = node.ToRestore(append(source, flags...)...)
}

func comparisonOf(all []*dbfile.Candidate, best int) comparison {
	v := comparison{Directories: []candidateView{}}
	if best >= 0 {
		v.Best = all[best].DataDir
	}
	for _, c := range all {
		d := candidateView{DataDir: c.DataDir, WALDir: c.WALDir, Usable: c.Usable(), Diverged: c.Diverged, Problem: c.Problem, LogProblem: c.LogError}
		d.LastTerm, d.LastIndex = c.LastEntry()
		if r := c.Report; r != nil {
			d.Term, d.AppliedIndex, d.Revision, d.Keys, d.HashKV = r.State.Term, r.State.ConsistentIndex, r.Revision, r.LiveKeys, r.HashKV.Hash
		}
		if l := c.Log; l != nil {
			d.Member, d.ClusterID = output.ID(l.MemberID), output.ID(l.ClusterID)
			d.Term, d.CommitIndex, d.UnappliedWALs = l.Term, l.Commit, l.Unapplied()
			d.BeyondCommit = l.BeyondCommit()
		}
		v.Directories = append(v.Directories, d)
	}
	return v
}

func (v comparison) table() (header []string, rows [][]string) {
	header = []string{"data dir", "member", "term", "commit", "applied", "last index", "revision", "keys", "state"}
	for _, d := range v.Directories {
		state := d.Problem
		switch {
		case d.DataDir == v.Best:
			state = "best"
		case d.Diverged:
			state = "diverged"
		case d.Usable:
			state = "good"
		}
		if d.LogProblem != "" && d.LogProblem != d.Problem {
			state += "; WAL: " + d.LogProblem
		}
		rows = append(rows, []string{
			d.DataDir, d.Member, formatUint(d.Term), formatUint(d.CommitIndex), formatUint(d.AppliedIndex), formatUint(d.LastIndex),
			strconv.FormatInt(d.Revision, 10), strconv.Itoa(d.Keys), state,
		})
	}
	return header, rows
}

// wideInRank returns the columns that a terminal shows only with -o wide.
func wideInRank() []string { return []string{"member", "commit", "applied", "keys"} }

// optionalInRank returns the columns that a narrow terminal omits.
func optionalInRank() []string {
	return []string{"term", "revision"}
}

func formatUint(n uint64) string { return strconv.FormatUint(n, 10) }

func (v comparison) simple(w io.Writer) {
	header, rows := v.table()
	header, rows = output.DefaultColumns(w, header, rows, wideInRank()...)
	output.Columns(w, header, rows, optionalInRank()...)
	if v.undecided {
		return // the error explains why
	}
	if v.Best == "" {
		fmt.Fprintln(w, "no data directory is usable for recovery")
		return
	}
	if v.steps != nil {
		output.Advice(w, "", "recover from "+v.Best+"; "+v.steps.String())
		return
	}
	output.Advice(w, "", "recover from "+v.Best+":\n"+hint.Indent+v.Restore)
}
