package db

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// NewCmd returns the group of commands that inspect database files.
func NewCmd(a *app.App) *cobra.Command {
	cmd := a.Group("db", "Inspect snapshots and data directories, and put deleted keys back",
		newDBInfoCmd(a),
		nextstep.Declare(nextstep.Context, newDBKeysCmd(a)),
		nextstep.Declare(nextstep.Context, newDBGetCmd(a)),
		nextstep.Declare(nextstep.Context, newDBHistoryCmd(a)),
		nextstep.Declare(nextstep.Context, newDBDiffCmd(a)),
		nextstep.Declare(nextstep.Cluster, newDBDuCmd(a)),
		newDBRankCmd(a),
		newDBWALCmd(a),
		nextstep.Declare(nextstep.Cluster, newDBPutBackCmd(a)))
	cmd.Long = `Inspects the databases of snapshots, data directories and backups. Files are never
changed. If a file is damaged, the error shows where.

` + sources.Help
	return cmd
}

const dbInfoHelp = `Shows the contents of a database: buckets, pages, revisions, live keys and
members, and the versions and the raft index of the etcd that wrote it. In a
data directory, it also checks the WAL, whether it continues the database, and
whether the keys contradict it; with --force, that last finding is only a warning.
If the directory is damaged, a trial in --scratch shows what a rescue would give.

` + sources.Help + `
This command describes a stored file, so a repository means its latest backup.

Exit codes: 0 shown, not damaged; 2 wrong usage; 3 damaged, not a database, or a
data directory without its database; 4 the integrity is unknown, or the file is
unreadable or locked.`

func newDBInfoCmd(a *app.App) *cobra.Command {
	d := &sources.Database{App: a}
	d.IgnoreLog = true // a rebuilt database has other pages and members
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSource),
		Use:         "info SOURCE", Short: "Show buckets, pages, revisions, keys and members", Long: dbInfoHelp,
		Example: "  etcdkit db info backup.db\n  etcdkit db info /var/lib/etcd -o json",
		Args:    cobra.ExactArgs(1),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		a.SaveMemory()
		if cmd.Flags().Changed("wal-dir") {
			if err := checkWALDir(args[0], d.WALDir); err != nil {
				return err
			}
		}
		return runDBInfo(ctx, d, args[0])
	})
	d.Bind(cmd)
	cmd.Flags().StringVar(&d.WALDir, "wal-dir", "", "WAL directory of SOURCE, if SOURCE is a data directory (default inside SOURCE)")
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	return cmd
}

func runDBInfo(ctx context.Context, d *sources.Database, path string) error {
	a, source := d.App, rescue.Source{Path: path, WALDir: d.WALDir}
	var s *dbfile.FileStatus
	err := d.With(ctx, path, func(f *dbfile.File, update progress.Func) (err error) {
		s, err = dbfile.Status(ctx, f, update)
		if err == nil && s.DamageCount > 0 {
			return s.Damage[0] // so it is unknown which entries the database lacks
		}
		return err
	})
	if err != nil && (s == nil || s.DamageCount == 0) {
		if !isDatabaseLost(ctx, err, path) {
			return damage.Explain(ctx, a, err, source)
		}
		s = statusOfLost(path, err)
	}
	var wal walState
	if datadir.Is(path) {
		wal, err = checkDirectory(ctx, d, source, s)
		if err != nil {
			return err
		}
	}
	if len(wal.faults) > 0 && s.Integrity != dbfile.Broken {
		s.Integrity = dbfile.Broken
		s.Reason = strings.TrimPrefix(wal.faults[0], s.Path+": ")
	}
	v := dbInfoOf(s)
	v.WAL = wal.summary
	v.Damage = append(v.Damage, wal.faults...)
	if wal.ruling.Warning != "" {
		v.Warnings = append(v.Warnings, wal.ruling.Warning)
	}
	err = sources.Verdict(s)
	switch {
	case s.Integrity == dbfile.Broken && datadir.Is(path):
		v.Rescue = forecastRescue(ctx, d, source)
		err = hint.Replace(err, "%s", damage.Advice(ctx, a, source))
	case s.Integrity == dbfile.Broken && s.Path == path:
		err = hint.Replace(err, "%s", damage.Advice(ctx, a, source))
	case datadir.Is(path) && !wal.ruling.IsForced:
		err = hint.With(err, "no damage was found; the database of a data directory never has a SHA-256")
	}
	return errors.Join(a.Print(output.Result{JSON: v, Simple: v.simple}), err)
}

// dbInfo is what db info shows.
type dbInfo struct {
	File             string         `json:"file"`
	FileSize         int64          `json:"fileSize"`
	Integrity        string         `json:"integrity"`
	Reason           string         `json:"reason"`
	PageSize         int            `json:"pageSize"`
	Pages            uint64         `json:"pages"`
	UnreachablePages uint64         `json:"unreachablePages"`
	TxID             uint64         `json:"txID"`
	Revision         int64          `json:"revision"`
	OldestRevision   int64          `json:"oldestRevision"`
	NewestRevision   int64          `json:"newestRevision"`
	CompactRevision  int64          `json:"compactRevision"`
	Keys             int            `json:"keys"`
	Revisions        int            `json:"revisions"`
	Tombstones       int            `json:"tombstones"`
	HashKV           uint32         `json:"hashKV"`
	StorageVersion   string         `json:"storageVersion"`
	ClusterVersion   string         `json:"clusterVersion"`
	Term             uint64         `json:"term"`
	ConsistentIndex  uint64         `json:"consistentIndex"`
	Leases           int            `json:"leases"`
	AuthEnabled      bool           `json:"authEnabled"`
	Users            []string       `json:"users"`
	Roles            []string       `json:"roles"`
	Members          []dbMember     `json:"members"`
	Alarms           []string       `json:"alarms"`
	Buckets          []dbBucketInfo `json:"buckets"`
	Damage           []string       `json:"damage"`   // of the database, and of the WAL of a data directory
	Warnings         []string       `json:"warnings"` // etcd can use the database, but records may be lost, or were not compared with the WAL

	WAL    string          `json:"wal,omitempty"`    // the state of the WAL of a data directory, for people
	Rescue *rescueForecast `json:"rescue,omitempty"` // what a rescue of a damaged data directory would give

	isPartial bool // damage may hide records
}

type dbMember struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	Learner    bool     `json:"learner"`
}

type dbBucketInfo struct {
	Name    string `json:"name"`
	Records int    `json:"records"`
	Bytes   int64  `json:"bytes"`
	Pages   int    `json:"pages"`
}

func dbInfoOf(s *dbfile.FileStatus) dbInfo {
	st := s.State
	v := dbInfo{
		File: s.Path, FileSize: s.FileSize, Integrity: string(s.Integrity), Reason: s.Reason,
		PageSize: s.PageSize, Pages: s.Pages, UnreachablePages: s.FreePages, TxID: s.TxID,
		Revision: s.Report.Revision, OldestRevision: s.First.Main, NewestRevision: s.Last.Main, CompactRevision: st.CompactRevision(),
		Keys: s.LiveKeys, Revisions: s.Revisions, Tombstones: s.Tombstones, HashKV: s.HashKV.Hash,
		StorageVersion: st.StorageVersion, ClusterVersion: st.ClusterVersion, Term: st.Term, ConsistentIndex: st.ConsistentIndex,
		Leases: st.Leases, AuthEnabled: st.AuthEnabled, Users: append([]string{}, st.Users...), Roles: append([]string{}, st.Roles...),
		Members: []dbMember{}, Alarms: []string{}, Buckets: []dbBucketInfo{}, Damage: []string{}, Warnings: []string{},
		isPartial: s.DamageCount > 0,
	}
	for _, m := range st.Members {
		v.Members = append(v.Members, dbMember{output.ID(m.ID), m.Name, append([]string{}, m.PeerURLs...), append([]string{}, m.ClientURLs...), m.Learner})
	}
	slices.SortStableFunc(v.Members, func(a, b dbMember) int { return strings.Compare(a.Name, b.Name) })
	for _, alarm := range st.Alarms {
		v.Alarms = append(v.Alarms, alarm.Type+" of "+output.ID(alarm.MemberID))
	}
	for _, b := range s.Buckets {
		v.Buckets = append(v.Buckets, dbBucketInfo{b.Name, b.Elements, b.Bytes, b.Pages})
	}
	for _, d := range s.Damage {
		v.Damage = append(v.Damage, d.Error())
	}
	if s.DamageCount > 0 && len(s.Damage) == 0 { // the file could not be opened
		v.Damage = append(v.Damage, s.Reason)
	}
	for _, d := range s.Warnings {
		v.Warnings = append(v.Warnings, d.Error())
	}
	return v
}

func (v dbInfo) simple(w io.Writer) {
	row := func(name, format string, args ...any) {
		fmt.Fprintf(w, "%-10s "+format+"\n", append([]any{name}, args...)...)
	}
	row("file", "%s, %s", v.File, output.Bytes(v.FileSize))
	row("integrity", "%s: %s", v.Integrity, v.Reason)
	if v.Pages > 0 {
		row("pages", "%d (%d bytes each), %d unreachable", v.Pages, v.PageSize, v.UnreachablePages)
	}
	if v.isPartial {
		row("keys", "unknown, because the database is damaged")
	} else {
		row("revision", "%d; stored %d to %d; %s", v.Revision, v.OldestRevision, v.NewestRevision, output.Compacted(v.CompactRevision))
		row("keys", "%d live; %s, including %s; hashkv %d", v.Keys, output.Count(v.Revisions, "revision"), output.Count(v.Tombstones, "deletion"), v.HashKV)
		row("versions", "storage %s, cluster %s", dash(v.StorageVersion), dash(v.ClusterVersion))
		row("raft", "term %d, index %d", v.Term, v.ConsistentIndex)
		row("contains", "%s, %s, %s, auth %s", output.Count(v.Leases, "lease"), output.Count(len(v.Users), "user"), output.Count(len(v.Roles), "role"), map[bool]string{true: "on", false: "off"}[v.AuthEnabled])
	}
	for _, m := range v.Members {
		row("member", "%s %s %s", m.ID, m.Name, strings.Join(m.PeerURLs, ","))
	}
	for _, alarm := range v.Alarms {
		row("alarm", "%s", alarm)
	}
	for _, b := range v.Buckets {
		row("bucket", "%-16s %17s %10s %14s", b.Name, output.Count(int(b.Records), "record"), output.Bytes(b.Bytes), output.Count(int(b.Pages), "page"))
	}
	if v.WAL != "" {
		row("WAL", "%s", v.WAL)
	}
	for _, d := range v.Damage {
		row("damage", "%s", d)
	}
	for _, d := range v.Warnings {
		row("warning", "%s", d)
	}
	if v.Rescue != nil {
		row("rescue", "%s", v.Rescue)
	}
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
