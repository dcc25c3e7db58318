package utl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/owner"
	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// restoreSource is an opened SOURCE of a restore.
type restoreSource struct {
	restore.Source
	close    func() error
	opened   *repository.Opened // nil for a plain file or a data directory
	notes    []string
	pinned   string               // name that still means the same snapshot later and on other machines
	manifest *repository.Manifest // nil if there is no manifest
	plain    bool                 // the source is a plain snapshot file, not yet compared with the manifest
	signing  repository.Signing
	warnings []string      // found while the source was read
	revision int64         // that Options.ToRevision must have, 0 if the newest one is restored
	at       time.Time     // when the cluster had reached revision, zero if unknown
	after    time.Time     // see repository.Opened
	later    *laterChanges // nil if nothing is left out

	reached     int64 // see repository.Opened
	provisional bool  // see repository.Opened

	repository string // that contains the backup, "" if SOURCE is not a backup in a repository
	stored     string // the backup, without @NAME of a configured repository
	older      string // the newest good backup before it, "" if none is known
	olderOK    bool   // restore an older backup if this one is damaged

	withoutIdentity bool // see repository.Opened
}

// openRestoreSource opens a file, a data directory, or a backup.
func openRestoreSource(ctx context.Context, t *tree, sources Sources, name string, o restoreOptions) (*restoreSource, error) {
	signing := repository.Signing{}
	if sources != nil {
		var err error
		signing, err = sources.Signing()
		if err != nil {
			return nil, err
		}
	}
	info, err := os.Stat(name)
	dataDir := err == nil && info.IsDir() && isDataDir(name)
	if signing.Trusting() && (dataDir || (err == nil && !info.IsDir() && !info.Mode().IsRegular())) {
		return nil, cli.Usagef("--trust requires a signed backup, and %s has no manifest", name)
	}
	switch {
	case dataDir:
		return openDataDir(ctx, t, name, o.sourceWALDir)
	case o.sourceWALDir != "":
		return nil, cli.Usagef("--source-wal-dir requires a data directory as SOURCE, and %s is not a data directory", name)
	case err != nil && !isLocation(name):
		return nil, hint.With(err, "SOURCE is a snapshot file, a data directory, a repository, or a backup in a repository")
	case err != nil || info.IsDir():
		return openBackup(ctx, sources, name, o)
	}
	if !info.Mode().IsRegular() {
		return openPipe(ctx, name)
	}
	f, err := regular.Open(name)
	if err != nil {
		return nil, err
	}
	if err := dbfile.WaitLock(ctx, f, t.lockWait); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if codec.IsEncoded(f) {
		if err := f.Close(); err != nil {
			return nil, err
		}
		return openBackup(ctx, sources, name, o)
	}
	src := &restoreSource{close: f.Close, pinned: name, plain: true, signing: signing}
	src.Source = restore.Source{Name: name, Reader: f, At: f, Local: f, Size: info.Size()}
	src.manifest, err = signing.ManifestOf(name)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if src.manifest != nil && !src.manifest.Quorum {
		src.notes = append(src.notes, "this backup was taken from a member without quorum and may be old")
	}
	return src, nil
}

// accept compares the snapshot with its manifest, before it is restored.
func (s *restoreSource) accept(c restore.Copied) error {
	if s.manifest != nil && s.plain {
		err := s.manifest.Describes(c)
		if outdated := s.signing.Outdated(s.Name, c); err != nil && outdated != "" {
			s.warnings = append(s.warnings, outdated)
			s.manifest = nil
			return nil
		}
		if err != nil {
			return hint.With(fmt.Errorf("%s: %w", s.Name, err),
				"if another program has replaced the file, rename %s.json and retry; the restore then checks the SHA-256 in the file", s.Name)
		}
	}
	if s.manifest != nil && c.Report != nil {
		if err := s.manifest.Agrees(c.Report); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	return nil
}

// openPipe opens a pipe or a device.
func openPipe(ctx context.Context, name string) (*restoreSource, error) {
	f, stop, err := openUntil(ctx, name)
	if err != nil {
		return nil, err
	}
	src := restore.Source{Name: name, Reader: pipe{ctx, f}}
	return &restoreSource{Source: src, pinned: name, close: func() error { stop(); return f.Close() }}, nil
}

// openUntil opens a file that may be a pipe. When ctx is done, it stops waiting for
// a writer, and reads from the file fail.
func openUntil(ctx context.Context, name string) (f *os.File, stop func() bool, err error) {
	type opened struct {
		f   *os.File
		err error
	}
	done := make(chan opened, 1)
	go func() {
		f, err := os.Open(name) //nolint:forbidigo // a pipe is what it opens
		done <- opened{f, err}
	}()
	select {
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	case o := <-done:
		if o.err != nil {
			return nil, nil, o.err
		}
		return o.f, context.AfterFunc(ctx, func() { _ = o.f.SetReadDeadline(time.Unix(1, 0)) }), nil
	}
}

// pipe is read until ctx ends.
type pipe struct {
	ctx context.Context // belongs to the one reading
	f   *os.File
}

func (p pipe) Read(b []byte) (int, error) {
	n, err := p.f.Read(b)
	if err != nil && p.ctx.Err() != nil {
		err = context.Cause(p.ctx)
	}
	return n, err
}

// isLocation reports whether the name of a missing file may be that of a backup.
func isLocation(name string) bool {
	return strings.Contains(name, "://") || strings.HasPrefix(name, "@") || strings.ContainsRune(name, '/') || name == "latest"
}

func isDataDir(dir string) bool {
	return rescue.MemberDir(dir) == filepath.Join(dir, dbfile.MemberDir)
}

// openDataDir opens a data directory with its write-ahead log.
func openDataDir(ctx context.Context, t *tree, dir, walDir string) (*restoreSource, error) {
	d, err := dbfile.OpenDataDir(ctx, dir, walDir, t.lockWait)
	if err != nil {
		return nil, err
	}
	src := &restoreSource{Source: restore.FromDataDir(d), close: d.Close, pinned: dir}
	if n := d.V2Keys(ctx); n > 0 {
		src.warnings = append(src.warnings, fmt.Sprintf("the restore drops %s of the v2 API, which etcd keeps outside its database; if you need them, read them from the old member with etcd 3.5", output.Count(n, "key")))
	}
	if d.Log.Torn {
		src.notes = append(src.notes, "dropped the last record of the write-ahead log, which is incomplete")
	}
	return src, nil
}

// openBackup opens a backup, or a file, with its manifest.
func openBackup(ctx context.Context, sources Sources, name string, opts restoreOptions) (*restoreSource, error) {
	o, err := sources.Open(ctx, name, repository.OpenOptions{AnyTrailer: opts.skipHash, Moment: opts.point.selected(), Damaged: opts.damaged, IdentityOptional: opts.plan})
	if err != nil {
		return nil, err
	}
	return &restoreSource{
		opened: o, Source: o.Source(), close: o.Close, notes: o.Notes, pinned: o.Pinned(name), manifest: o.Manifest, revision: o.Revision, at: o.At, after: o.After,
		later: findLaterChanges(ctx, o, name), reached: o.Reached, provisional: o.Provisional,
		repository: o.Repository(name), stored: o.Stored, older: o.Older(name), olderOK: o.OlderOK, withoutIdentity: o.WithoutIdentity,
	}, nil
}

// adviseOlder adds the command that restores the next older backup to the error of a damaged one. After a
// damaged segment, the command restores the revision before it.
func (s *restoreSource) adviseOlder(err error, flags []string) error {
	if broken, ok := errors.AsType[*archive.SegmentError](err); ok {
		return hint.With(err, "the backup is not affected; to restore the last revision before this segment, run:%s", revisionCommand(s.pinned, broken.Good, flags))
	}
	if s.repository == "" || !verify.IsDamage(err) {
		return err
	}
	if s.older == "" {
		return hint.With(err, "this backup is damaged; to choose another one, run:%s",
			hint.Command("etcdkit", "snapshot", "list", s.repository))
	}
	if s.Changes != nil {
		return hint.With(err, "this backup is damaged; to try another one with its change log, run:%s", revisionCommand(s.older, s.revision, flags))
	}
	return hint.With(err, "this backup is damaged; to restore the newest good one before it, run:%s",
		hint.Command(append([]string{"etcdkit", "snapshot", "restore", s.older}, flags...)...))
}

// revisionCommand returns the line of a hint that repeats a failed restore with another source or revision.
func revisionCommand(source string, revision int64, flags []string) string {
	flags = slices.DeleteFunc(slices.Clone(flags), func(flag string) bool {
		return strings.HasPrefix(flag, "--to-") || strings.HasPrefix(flag, "--initial-cluster-token=") // they belong to the failed restore
	})
	return hint.Command(append([]string{"etcdkit", "snapshot", "restore", source, fmt.Sprint("--to-revision=", revision)}, flags...)...)
}

// location returns the backup as other machines can open it: without the name of a configured repository.
func (s *restoreSource) location() string {
	if s.stored == "" && strings.HasPrefix(s.pinned, "@") { // a file in that repository
		return s.Name
	}
	return cmp.Or(s.stored, s.pinned)
}

// nextBackup returns the command that saves the restored cluster like the source, or nil if the source is neither
// in a repository nor encrypted.
func (s *restoreSource) nextBackup(t *tree, o restoreOptions) []string {
	m := s.manifest
	if m == nil || (s.repository == "" && !m.Encrypted()) {
		return nil
	}
	args := []string{"etcdkit", "snapshot", "save", cmp.Or(s.repository, "REPO/")}
	if m.Compression != "" {
		args = append(args, "--compress", m.Compression)
	}
	for _, recipient := range s.recipients(t) {
		args = append(args, "--encrypt-to", recipient)
	}
	if m.Files != nil && m.Files.Distribution != "" {
		args = append(args, "--node-files")
	}
	return append(args, s.storeFlags(t, o)...)
}

// recipients returns those that the configuration file has for the repository of the source, which may be newer than
// those of its manifest.
func (s *restoreSource) recipients(t *tree) []string {
	for _, name := range slices.Sorted(maps.Keys(t.Global.File.Repositories)) {
		r := t.Global.File.Repositories[name]
		if own := r.Settings["encrypt-to"].Values; len(own) > 0 && r.IsAt(repository.ParsePlace(s.location()).Repository) {
			return own
		}
	}
	return s.manifest.Recipients
}

// nextCheck returns the command that checks the backups of the restored cluster in the repository of the source. It
// returns nil if the source is not a backup, or if the cluster has kept its ID.
func (s *restoreSource) nextCheck(t *tree, o restoreOptions, r *restore.Restored) []string {
	if s.repository == "" || s.manifest == nil || s.manifest.ClusterID == output.ID(r.ClusterID) {
		return nil
	}
	return append([]string{"etcdkit", "snapshot", "age", repository.InCluster(s.repository, output.ID(r.ClusterID))}, s.storeFlags(t, o)...)
}

// storeFlags returns the flags with which a later command reaches the repository of the source.
func (s *restoreSource) storeFlags(t *tree, o restoreOptions) []string {
	if strings.HasPrefix(s.repository, "@") {
		return givenFlags(o.flags, func(flag string) bool { return flag == "config" || config.IsStoreFlag(flag) })
	}
	return effectiveFlags(t, o.flags, s.location(), config.IsStoreFlag)
}

// parseOwner reads USER or USER:GROUP, by name or number.
func parseOwner(text string) (*owner.IDs, error) {
	name, group, hasGroup := strings.Cut(text, ":")
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
		if err != nil {
			id, numErr := strconv.Atoi(name)
			if numErr != nil || !hasGroup {
				return nil, fmt.Errorf("--owner %q: no such user", name)
			}
			u = &user.User{Uid: strconv.Itoa(id)}
		}
	}
	gid := u.Gid
	if hasGroup {
		gid = group
		if g, err := user.LookupGroup(group); err == nil {
			gid = g.Gid
		}
	}
	o := &owner.IDs{}
	o.UID, err = strconv.Atoi(u.Uid)
	if err != nil {
		return nil, fmt.Errorf("--owner %q: this system has no numeric user IDs", text)
	}
	o.GID, err = strconv.Atoi(gid)
	if err != nil {
		return nil, fmt.Errorf("--owner %q: no such group", group)
	}
	return o, nil
}
