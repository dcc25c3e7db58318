package utl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

const statusHelp = `Checks a snapshot file, a backup, or the database of a data directory: every
page, every revision, and the SHA-256 at the end of the file or in its manifest.
Nothing is changed. Without a SHA-256 and a manifest, as in a data directory,
the integrity is unknown.

Exit codes: 0 good; 2 wrong usage; 3 damaged or not a database; 4 the integrity
is unknown, or the file is unreadable or locked by a running etcd for longer
than --timeout.`

func newStatusCmd(t *tree) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile),
		Use:         "status <filename>", Short: "Check a snapshot file or the database of a data directory",
		RunE: t.run(func(ctx context.Context, args []string) error { return runStatus(ctx, t, args) }),
	}
	t.bindSource(cmd)
	return t.native(cmd, statusHelp, "  etcdkit snapshot status backup.db\n  etcdkit snapshot status /var/lib/etcd -o json",
		cobra.ExactArgs(1), output.Fields)
}

func runStatus(ctx context.Context, t *tree, args []string) (err error) {
	if len(args) != 1 {
		return badArgs("snapshot status requires exactly one argument")
	}
	if err := t.exists(args[0]); err != nil {
		return err
	}
	if err := t.checkFormat(); err != nil {
		return err
	}
	t.SaveMemory()
	f, err := t.openToJudge(ctx, args[0])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if t.upstream() {
		return upstreamStatus(ctx, t, f)
	}
	update, done := t.meter("reading " + f.Path)
	s, err := dbfile.Status(ctx, f, update)
	done()
	if err != nil {
		return t.judged(err)
	}
	sources.NoteLog(ctx, t.App, f)
	sources.WarnOfGaps(t.App, f.Path, s.Report)
	verdict := sources.Verdict(s)
	if s.Integrity == dbfile.Broken && f.DataDir != "" {
		verdict = hint.Replace(verdict, "%s", damage.Advice(ctx, t.App, rescue.Source{Path: f.DataDir}))
	}
	return errors.Join(t.print(nativeStatus(s, verdict == nil)), verdict)
}

// upstreamStatus checks only what upstream checks: not the SHA-256, and not a
// damaged meta page if the other one is good.
func upstreamStatus(ctx context.Context, t *tree, f *dbfile.File) error {
	r, err := f.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true})
	if err != nil {
		return err
	}
	for _, d := range r.Damage {
		if err := beyondMeta(d); err != nil {
			return fmt.Errorf("snapshot file integrity check failed. %d errors found.\n%w", r.DamageCount, err)
		}
	}
	if t.etcdctl35 {
		return printStatus35(t, r)
	}
	return t.print(dbStatus(r).result())
}

// beyondMeta ignores damage of one meta page if the other one is good, as upstream
// does.
func beyondMeta(d *mvccdb.Damage) error {
	if d.Page <= 1 {
		return nil
	}
	return d
}

// upstreamState is a status as upstream encodes it.
type upstreamState struct {
	totals
	Version string `json:"version"`
}

// totals are the fields that a status has in all versions of upstream.
type totals struct {
	Hash      uint32 `json:"hash"`
	Revision  int64  `json:"revision"`
	TotalKey  int    `json:"totalKey"`
	TotalSize int64  `json:"totalSize"`
}

func dbStatus(r *mvccdb.Report) upstreamState {
	return upstreamState{Hash: r.Hash, Revision: r.Last.Main, TotalKey: r.LiveRecords, TotalSize: r.Size, Version: r.State.StorageVersion}
}

func (totals) header() []string { return []string{"hash", "revision", "total keys", "total size"} }

func (s totals) row() []string {
	return []string{
		strconv.FormatUint(uint64(s.Hash), 16), strconv.FormatInt(s.Revision, 10), strconv.Itoa(s.TotalKey),
		humanize.Bytes(uint64(s.TotalSize)),
	}
}

func (s upstreamState) result() output.Result {
	row := append(s.row(), s.Version)
	return output.Result{
		JSON:   s,
		Simple: func(w io.Writer) { fmt.Fprintln(w, strings.Join(row, ", ")) },
		Fields: func(w io.Writer) {
			s.fields(w)
			fmt.Fprintln(w, `"Version" :`, s.Version)
		},
		Table: func() ([]string, [][]string) {
			return append(s.header(), "version"), [][]string{row}
		},
	}
}

func (s totals) fields(w io.Writer) {
	fmt.Fprintln(w, `"Hash" :`, s.Hash)
	fmt.Fprintln(w, `"Revision" :`, s.Revision)
	fmt.Fprintln(w, `"Keys" :`, s.TotalKey)
	fmt.Fprintln(w, `"Size" :`, s.TotalSize)
}

// nativeState is a status as etcdkit encodes it: upstream's fields, and more.
type nativeState struct {
	upstreamState
	OK              bool     `json:"ok"` // true exactly if the exit code is 0
	File            string   `json:"file"`
	FileSize        int64    `json:"fileSize"`
	Integrity       string   `json:"integrity"`
	Reason          string   `json:"reason"`
	SHA256          string   `json:"sha256"`
	CurrentRevision int64    `json:"currentRevision"`
	CompactRevision int64    `json:"compactRevision"`
	Keys            int      `json:"keys"`
	Revisions       int      `json:"revisions"`
	Tombstones      int      `json:"tombstones"`
	InternalRecords int      `json:"internalRecords"`
	HashKV          uint32   `json:"hashKV"`
	FreePages       uint64   `json:"freePages"`
	PageSize        int      `json:"pageSize"`
	DamageCount     int      `json:"damageCount"`
	Damage          []string `json:"damage"`
	Limits          string   `json:"limits"`
}

// limits describes the damage that only a SHA-256 can detect.
const limits = "only a SHA-256 can detect changes inside values or in unused pages"

func nativeStatus(s *dbfile.FileStatus, ok bool) output.Result {
	n := nativeState{
		upstreamState: dbStatus(s.Report), OK: ok, File: s.Path, FileSize: s.FileSize,
		Integrity: string(s.Integrity), Reason: s.Reason, SHA256: fmt.Sprintf("%x", s.SHA256),
		CurrentRevision: s.Report.Revision, CompactRevision: s.State.CompactRevision(),
		Keys: s.LiveKeys, Revisions: s.Revisions, Tombstones: s.Tombstones, InternalRecords: internalRecords(s.Report),
		HashKV: s.HashKV.Hash, FreePages: s.FreePages, PageSize: s.PageSize, DamageCount: s.DamageCount, Damage: []string{}, Limits: limits,
	}
	for _, d := range s.Damage {
		n.Damage = append(n.Damage, d.Error())
	}
	form := n.result()
	form.JSON, form.Simple, form.Routine = n, n.simple, ok
	return form
}

// internalRecords counts the records that are not revisions, such as members,
// leases and users.
func internalRecords(r *mvccdb.Report) int {
	count := 0
	for _, b := range r.Buckets {
		if b.Name != mvccdb.KeyBucket {
			count += b.Elements
		}
	}
	return count
}

func (n nativeState) simple(w io.Writer) {
	rows := [][2]string{
		{"file", fmt.Sprintf("%s, %s", n.File, output.Bytes(n.FileSize))},
		{"integrity", n.Integrity + ": " + n.Reason},
		{"revision", fmt.Sprintf("%d, %s", n.CurrentRevision, output.Compacted(n.CompactRevision))},
		{"keys", fmt.Sprintf("%d live; %s, including %s; %s", n.Keys, output.Count(n.Revisions, "revision"), output.Count(n.Tombstones, "deletion"), output.Count(n.InternalRecords, "internal record"))},
		{"hashkv", strconv.FormatUint(uint64(n.HashKV), 10)},
		{"hash", strconv.FormatUint(uint64(n.Hash), 16)},
		{"version", orNone(n.Version)},
		{"free", fmt.Sprintf("%s of %d bytes", output.Count(int(n.FreePages), "page"), n.PageSize)},
	}
	for _, r := range rows {
		fmt.Fprintf(w, "%-10s %s\n", r[0], r[1])
	}
	for _, d := range n.Damage {
		fmt.Fprintf(w, "%-10s %s\n", "damage", d)
	}
	if n.Integrity != string(dbfile.Proven) {
		fmt.Fprintf(w, "%-10s %s\n", "note", limits)
	}
}

func orNone(s string) string {
	if s == "" {
		return "none (etcd 3.5 or older)"
	}
	return s
}
