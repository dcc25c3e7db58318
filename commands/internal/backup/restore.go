package backup

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/sources"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// restoreSources opens backups for snapshot restore.
type restoreSources struct {
	a         *app.App
	repo      sources.RepoFlags
	anyQuorum bool
	olderOK   bool
}

// Bind defines the flags for opening a backup.
func (s *restoreSources) Bind(cmd *cobra.Command) {
	s.repo.BindS3(cmd, "")
	s.repo.BindTrust()
	s.repo.BindIdentity()
	cmd.Flags().BoolVar(&s.anyQuorum, "any-quorum", false, "allow latest to select a backup from a member without quorum, whose data may be outdated")
	cmd.Flags().BoolVar(&s.olderOK, "older-ok", false, "allow latest to skip newer backups that are incomplete or unreadable")
}

// Open opens a backup, or a file that is compressed, encrypted or has a manifest.
func (s *restoreSources) Open(ctx context.Context, source string, opts repository.OpenOptions) (*repository.Opened, error) {
	opts.AnyQuorum, opts.OlderOK = s.anyQuorum, s.olderOK
	return s.repo.OpenSource(ctx, s.a, source, opts)
}

// Qualify adds the default repository to a source that is only a backup.
func (s *restoreSources) Qualify(source string) (string, error) {
	return s.repo.Qualify(s.a, source)
}

// Split splits a source REPO/@MOMENT.
func (s *restoreSources) Split(source string) (repo string, moment repository.Moment, err error) {
	return utl.SplitMoment(source, s.a.Now())
}

// Signing returns the keys that must have signed a source.
func (s *restoreSources) Signing() (repository.Signing, error) { return s.repo.ReadSigning(s.a) }
