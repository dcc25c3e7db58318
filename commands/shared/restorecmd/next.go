package restorecmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// adviseOlder adds the command that restores the next older backup to the error of a damaged one. After a
// damaged segment, the command restores the revision before it.
func (s *source) adviseOlder(err error, flags []string) error {
	if broken, ok := errors.AsType[*changelog.SegmentError](err); ok {
		return hint.With(err, "the backup is not affected; to restore the last revision before this segment, run:%s", revisionCommand(s.pinned.Text, broken.Good, flags))
	}
	if !s.inRepository() || !verify.IsDamage(err) {
		return err
	}
	older := s.opened.Older(s.pinned.Text)
	if older == "" {
		return hint.With(err, "this backup is damaged; to choose another one, run:%s",
			hint.Command("etcdkit", "snapshot", "list", s.repository()))
	}
	if s.Changes != nil {
		return hint.With(err, "this backup is damaged; to try another one with its change log, run:%s", revisionCommand(older, s.opened.Revision, flags))
	}
	return hint.With(err, "this backup is damaged; to restore the newest good one before it, run:%s",
		hint.Command(append([]string{"etcdkit", "snapshot", "restore", older}, flags...)...))
}

// revisionCommand returns the line of a hint that repeats a failed restore with another source or revision.
func revisionCommand(source string, revision int64, flags []string) string {
	flags = slices.DeleteFunc(slices.Clone(flags), func(flag string) bool {
		return strings.HasPrefix(flag, "--to-") || strings.HasPrefix(flag, "--initial-cluster-token=") // they belong to the failed restore
	})
	return hint.Command(append([]string{"etcdkit", "snapshot", "restore", source, fmt.Sprint("--to-revision=", revision)}, flags...)...)
}

// nextBackup returns the command that saves the restored cluster like the source, or nil if the source is neither
// in a repository nor encrypted.
func (s *source) nextBackup(a *app.App, o restoreOptions) []string {
	m := s.opened.Manifest
	if m == nil || (!s.inRepository() && !m.Encrypted()) {
		return nil
	}
	args := []string{"etcdkit", "snapshot", "save", cmp.Or(s.repository(), "REPO/")}
	if m.Compression != "" {
		args = append(args, "--compress", m.Compression)
	}
	recipients, areConfigured := s.recipients(a)
	if slices.ContainsFunc(recipients, codec.IsPostQuantum) { // one such key would fill the screen
		recipients = []string{"PUBLIC_KEY"}
		if areConfigured && s.from.Repo.IsNamed {
			recipients = nil
		}
	}
	for _, recipient := range recipients {
		args = append(args, "--encrypt-to", recipient)
	}
	if m.Files != nil && m.Files.Distribution != "" {
		args = append(args, "--node-files")
	}
	return append(args, s.storeFlags(a, o)...)
}

// recipients returns those that the configuration file has for the repository of the source, which may be newer than
// those of its manifest.
func (s *source) recipients(a *app.App) (names []string, areConfigured bool) {
	for _, name := range slices.Sorted(maps.Keys(a.Global.File.Repositories)) {
		r := a.Global.File.Repositories[name]
		if own := r.Settings["encrypt-to"].Values; len(own) > 0 && r.IsAt(s.from.Path) {
			return own, true
		}
	}
	return s.opened.Manifest.Recipients, false
}

// nextCheck returns the command that checks the backups of the restored cluster in the repository of the source. It
// returns nil if the source is not a backup, or if the cluster has kept its ID.
func (s *source) nextCheck(a *app.App, o restoreOptions, r *restore.Restored) []string {
	if !s.inRepository() || s.opened.Manifest == nil || s.opened.Manifest.ClusterID == output.ID(r.ClusterID) {
		return nil
	}
	return append([]string{"etcdkit", "snapshot", "age", s.from.In(output.ID(r.ClusterID)).Folder()}, s.storeFlags(a, o)...)
}

// storeFlags returns the flags with which a later command reaches the repository of the source.
func (s *source) storeFlags(a *app.App, o restoreOptions) []string {
	if s.inRepository() && s.from.Location != s.from.Path {
		return sources.GivenFlags(o.flags, func(flag string) bool { return flag == "config" || settings.IsStoreFlag(flag) })
	}
	return s.from.Repo.EffectiveFlags(a, o.flags, s.location(), settings.IsStoreFlag)
}

// connectionTo returns the flags with which a later command reaches restored members, and what the user must still add.
func connectionTo(a *app.App, endpoints []string) (flags []string, addTLS string) {
	flags = []string{"--endpoints", strings.Join(endpoints, ",")}
	if name := a.Global.File.ContextWith(endpoints); name != "" {
		return append(flags, "--context", name), ""
	}
	return flags, etcd.AddTLS(endpoints)
}
