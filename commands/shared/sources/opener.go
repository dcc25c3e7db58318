package sources

import (
	"context"
	"errors"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// AutoConfig is the value of --encryption-config that searches for the configuration.
const AutoConfig = "auto"

var errNoConfig = errors.New("--encryption-config auto: found no encryption configuration on this node")

// EncryptionConfigOf reads the configuration that --encryption-config names. auto is that of this node.
func EncryptionConfigOf(a *app.App, config string) (*kube.EncryptionConfig, error) {
	if config != AutoConfig {
		return ReadEncryptionConfig(a, config)
	}
	parsed, err := FoundEncryptionConfig(a, a.Global.Node())
	if err == nil && parsed == nil {
		err = errNoConfig
	}
	return parsed, err
}

// OpenerOf returns what decrypts values, or nil if --encryption-config has no value. The caller calls done at the end.
func OpenerOf(ctx context.Context, a *app.App, config string) (opener objects.Opener, done func() error, err error) {
	if config == "" {
		return nil, func() error { return nil }, nil
	}
	parsed, err := EncryptionConfigOf(a, config)
	if err != nil {
		return nil, nil, cli.Usage(err)
	}
	p := DialPlugins(ctx, a, parsed)
	return kube.NewOpener(parsed, p.ByName), p.Close, nil
}

// foundConfigs are the encryption configurations of this node, and of all backups that a command has opened.
type foundConfigs struct {
	stored  []*kube.EncryptionConfig // that of the last opened backup first
	node    *kube.EncryptionConfig
	nodeErr error
}

// FindConfigs searches the opened backups and this node. It returns an error if neither has a configuration.
func (f *KubeFlags) FindConfigs(ctx context.Context, a *app.App) error {
	if backup := f.withFiles; backup != nil {
		f.withFiles = nil
		files, err := backup.ReadFiles(ctx)
		if err != nil {
			a.Warn("could not search the files of %s for an encryption configuration: %v", repository.Label(backup.Name), err)
		}
		stored := kube.EncryptionConfigsIn(files)
		if len(stored) > 0 && len(f.found.stored) == 0 {
			a.Note("found an encryption configuration in the files of %s", repository.Label(backup.Name))
		}
		f.found.stored = append(stored, f.found.stored...)
	}
	if f.found.node == nil && f.found.nodeErr == nil {
		f.found.node, f.found.nodeErr = EncryptionConfigOf(a, AutoConfig)
	}
	if len(f.found.stored) > 0 {
		return nil
	}
	return hint.With(f.found.nodeErr, "name the file with --encryption-config FILE, or read a backup that was saved with --node-files")
}

// Opener is OpenerOf for the sources that the command has opened.
func (f *KubeFlags) Opener(ctx context.Context, a *app.App) (opener objects.Opener, done func() error, err error) {
	isOptional := f.Config == "" && f.NeedsSecrets
	if f.Config != AutoConfig && !isOptional {
		return OpenerOf(ctx, a, f.Config)
	}
	switch err := f.FindConfigs(ctx, a); {
	case err != nil && isOptional: // an encrypted object reports that it lacks keys
		return OpenerOf(ctx, a, "")
	case err != nil:
		return nil, nil, cli.Usage(err)
	}
	all, plugins := anyOpener{}, &Plugins{}
	for _, config := range f.found.stored {
		all = append(all, kube.NewOpener(config, nil)) // a backup must not choose a socket to connect to
	}
	if config := f.found.node; config != nil {
		plugins = DialPlugins(ctx, a, config)
		all = append(all, kube.NewOpener(config, plugins.ByName))
	}
	return all, plugins.Close, nil
}

// anyOpener tries several configurations, because keys are rotated between a backup and a later moment.
type anyOpener []*kube.Opener

// Open implements [objects.Opener].
func (all anyOpener) Open(ctx context.Context, key kube.Key, etcdKey, value []byte) (plain []byte, err error) {
	for _, opener := range all {
		plain, err = opener.Open(ctx, key, etcdKey, value)
		if err == nil {
			break
		}
	}
	return plain, err
}
