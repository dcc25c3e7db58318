package snapshot

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

const allowClearTextAdvice = "to store all data of the cluster in clear text, add --allow-clear-text"

func bindAllowClearText(fs *pflag.FlagSet, allow *bool) {
	fs.BoolVar(allow, "allow-clear-text", false, "store without encryption, even after encrypted backups, or Kubernetes Secrets in a bucket")
}

// checkAgeName refuses clear text under a name that promises encryption.
func (f *saveFlags) checkAgeName(a *app.App, opts snapshot.SaveOptions) error {
	if f.allowClearText || len(opts.Recipients) > 0 || !strings.HasSuffix(strings.ToLower(f.Target), codec.AgeSuffix) {
		return nil
	}
	return explainClearText(a, fmt.Errorf("%w: the name %s promises encryption, but no public key is set", snapshot.ErrClearText, f.Target), f.Target)
}

// checkEncryptedFile refuses to replace an encrypted file with clear text.
func (f *saveFlags) checkEncryptedFile(target sources.Target, opts snapshot.SaveOptions) error {
	if f.allowClearText || len(opts.Recipients) > 0 || target.Kind != sources.File {
		return nil
	}
	file, err := regular.Open(target.Path)
	if err != nil {
		return nil //nolint:nilerr // the save reports a file that it cannot replace
	}
	defer file.Close()
	if codec.IsEncrypted(file) {
		return fmt.Errorf("%w: %s is encrypted, but no public key is set", snapshot.ErrClearText, target.Path)
	}
	return nil
}

// explainClearText adds the exit code and the next steps to a refusal of clear text. target is as the user has typed it.
func explainClearText(a *app.App, err error, target string) error {
	if !errors.Is(err, snapshot.ErrClearText) {
		return err
	}
	encrypt := "to encrypt, add --encrypt-to with your public key"
	if name, isNamed := strings.CutPrefix(target, "@"); isNamed {
		name, _, _ = strings.Cut(name, "/")
		encrypt = "to encrypt, give the repository your public key:" + sources.ConfigCommand(a, "set-repository", name, "--encrypt-to", "PUBLIC_KEY")
	}
	if errors.Is(err, snapshot.ErrSecretsInBucket) {
		encrypt += "\nif you have no key yet, create one, and keep it outside the cluster:" + hint.Command("etcdkit", "snapshot", "keygen", "backup.key")
	}
	return cli.Guard(hint.With(err, "%s\n%s", encrypt, allowClearTextAdvice))
}
