package secrets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/secrets"
)

// checkSource refuses flags that do not fit the source, and a --fail-on for a
// place that is not scanned, because it could never fail.
func (f *secretsFlags) checkSource(source string, places []secrets.Place, failOn secrets.FailOn) error {
	kind, _ := sources.KindAt(source)
	dir := kind.Has(sources.DataDir | sources.Folder)
	has := []secrets.Place{secrets.Live, secrets.History}
	switch {
	case dir:
		has = secrets.Places()
	case source != "":
		has = append(has, secrets.Free)
	}
	for _, p := range places {
		if !slices.Contains(has, p) {
			return fmt.Errorf("--place %s is not available for this source; available: %s", p, flagvalue.JoinNames(has))
		}
	}
	looked := places
	switch {
	case looked == nil && source == "":
		looked = []secrets.Place{secrets.Live}
	case looked == nil:
		looked = has
	}
	for _, c := range failOn {
		if c.Place != "" && !slices.Contains(looked, c.Place) {
			return fmt.Errorf("--fail-on %s@%s: %s is not scanned; scanned: %s", c.State, c.Place, c.Place, flagvalue.JoinNames(looked))
		}
	}
	switch {
	case f.rate > 0 && source != "":
		return errors.New("--rate-limit applies only to a live cluster")
	case f.walDir != "" && !dir:
		return errors.New("--wal-dir applies only to a data directory")
	}
	return nil
}

// encryptionConfig reads the file of --encryption-config, or the one that the
// node's API server uses. It returns nil if neither exists.
func (f *secretsFlags) encryptionConfig(a *app.App, found distro.Node) (*kube.EncryptionConfig, error) {
	if f.config != "" {
		return sources.ReadEncryptionConfig(a, f.config)
	}
	config, err := sources.FoundEncryptionConfig(a, found)
	if errors.Is(err, sources.ErrConfigUnreadable) {
		a.Warn("%v, so the scan does not know what must be encrypted", err)
		return nil, nil
	}
	return config, err
}

// allowNoConfig refuses the flags that need an encryption configuration. On a control-plane node, an operator expects
// the scan to find that file, so it notes what is not checked without it.
func (f *secretsFlags) allowNoConfig(found distro.Node, failOn secrets.FailOn) error {
	if f.decrypt {
		return errors.New("--decrypt-check requires --encryption-config")
	}
	for _, c := range failOn {
		if c.State == secrets.ExampleKey || c.State == secrets.WeakProvider {
			return fmt.Errorf("--fail-on %s requires --encryption-config", c.State)
		}
		if c.State == secrets.Stale {
			f.notes = []string{"--fail-on stale checked nothing: without --encryption-config, the current key is unknown"}
		}
	}
	if isControlPlane := found.APIFlags != nil || found.Advice.OwnsMembers; isControlPlane && found.EncryptionConfig == "" {
		f.notes = append(f.notes, "found no encryption configuration on this node, so only Secrets were checked, and not their keys")
	}
	return nil
}

// scan scans the source, or the live cluster if source is "". It also returns what the source has turned out to be.
func (f *secretsFlags) scan(ctx context.Context, a *app.App, opts secrets.Options, source string) (*secrets.Report, *sources.Source, error) {
	if source == "" {
		report, err := f.scanCluster(ctx, a, opts)
		return report, &sources.Source{Kind: sources.Live}, err
	}
	from, err := f.Resolve(ctx, a, source, sources.Stored)
	if err != nil {
		return nil, nil, err
	}
	report, err := f.scanStored(ctx, a, opts, from)
	if err != nil {
		return nil, nil, err
	}
	report.Source = from.Text
	return report, from, nil
}

func (f *secretsFlags) scanStored(ctx context.Context, a *app.App, opts secrets.Options, source *sources.Source) (*secrets.Report, error) {
	switch {
	case source.Kind == sources.DataDir:
		return secrets.ScanDataDir(ctx, source.Path, secrets.DataDirOptions{Options: opts, WALDir: f.walDir})
	case source.IsReadInPlace():
		return scanSecretsFile(ctx, source.Path, opts)
	}
	file, err := f.Decode(ctx, a, source)
	if err != nil {
		return nil, err
	}
	report, err := secrets.ScanFile(ctx, secrets.OSFile{File: file.File}, opts)
	return report, errors.Join(err, file.Close())
}

func scanSecretsFile(ctx context.Context, name string, opts secrets.Options) (r *secrets.Report, err error) {
	file, err := regular.Open(name)
	if err != nil {
		return nil, fmt.Errorf("scan: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	return secrets.ScanFile(ctx, secrets.OSFile{File: file}, opts)
}

func (f *secretsFlags) scanCluster(ctx context.Context, a *app.App, opts secrets.Options) (r *secrets.Report, err error) {
	client, err := a.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	r, err = secrets.ScanCluster(ctx, client, secrets.ClusterOptions{
		Options: opts, Timeout: a.Global.CommandTimeout, StallTimeout: sources.WatchStall, BytesPerSecond: int64(f.rate),
		Compacted: func(first, last int64) {
			a.Note("the cluster was compacted while it was read, so the result belongs to revisions %d to %d", first, last)
		},
	})
	if err != nil {
		return nil, err
	}
	r.Source = strings.Join(client.Endpoints(), ",")
	return r, nil
}
