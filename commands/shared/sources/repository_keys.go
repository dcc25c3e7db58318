package sources

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// ReadIdentities reads the identity files, or else the key beside the configuration file.
func (r *Repo) ReadIdentities(a *app.App) ([]age.Identity, error) {
	if len(r.Identity) == 0 {
		return spareIdentities(a), nil
	}
	var all []age.Identity
	for _, name := range r.Identity {
		raw, err := a.ReadFile(name, cli.MaxSecretFile)
		if errors.Is(err, fs.ErrNotExist) {
			err = hint.With(err, "copy the secret key of the backups to this machine, or name its file with --identity FILE")
		}
		if err != nil {
			return nil, cli.Usage(fmt.Errorf("read the secret key: %w", err))
		}
		ids, err := repository.ParseIdentities(raw)
		if err != nil {
			return nil, cli.Usage(hint.With(fmt.Errorf("secret key %s: %w", name, err), "name the file that snapshot keygen or age-keygen has created"))
		}
		all = append(all, ids...)
	}
	return all, nil
}

// spareKeyFile returns the path of the backup.key beside the configuration file, or "" without a configuration file.
func spareKeyFile(a *app.App) string {
	if a.Global.File == nil || a.Global.File.Path == "" {
		return ""
	}
	return repository.Absolute(filepath.Join(filepath.Dir(a.Global.File.Path), scheduler.KeyFile))
}

// UnnamedKey returns the file that has decrypted a backup, if the flags for access name none.
func UnnamedKey(a *app.App, access []string) []string {
	path := spareKeyFile(a)
	if path == "" || slices.ContainsFunc(access, func(flag string) bool { return strings.HasPrefix(flag, "--identity") }) {
		return nil
	}
	return []string{path}
}

// spareIdentities returns the keys in the backup.key beside the configuration file. Nobody has asked for that file, so it
// fails no command.
func spareIdentities(a *app.App) []age.Identity {
	path := spareKeyFile(a)
	if path == "" {
		return nil
	}
	raw, err := regular.ReadFile(path, cli.MaxSecretFile)
	var ids []age.Identity
	if err == nil {
		ids, err = repository.ParseIdentities(raw)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.Note("not using the secret key in %s: %v", path, err)
	}
	return codec.Spare(ids)
}

// readKeyFile reads a file for encryption or signatures once.
func (r *Repo) readKeyFile(a *app.App, path string) ([]byte, error) {
	if content, wasRead := r.keyFiles[path]; wasRead {
		return content, nil
	}
	content, err := a.ReadFile(path, cli.MaxSecretFile)
	if err == nil {
		r.keyFiles[path] = content
	}
	return content, err
}

const createAgeKey = "to create a secret key and print its public key, run:\n  etcdkit snapshot keygen backup.key"

// isRecipient reports whether a value of --encrypt-to is a public key, not the name of a file.
func isRecipient(value string) bool { return strings.HasPrefix(strings.TrimSpace(value), "age1") }

// ReadRecipients parses the values of --encrypt-to: recipients, or files with recipients.
func (r *Repo) ReadRecipients(a *app.App) ([]age.Recipient, error) {
	var all []age.Recipient
	for _, value := range r.EncryptTo {
		raw := []byte(value)
		if !isRecipient(value) {
			var err error
			raw, err = r.readKeyFile(a, value)
			if err != nil {
				return nil, cli.Usage(hint.With(fmt.Errorf("--encrypt-to: %w", err), "a public key begins with age1; any other value is the name of a file with public keys; %s", createAgeKey))
			}
		}
		some, err := repository.ParseRecipients(raw)
		if own := repository.RecipientsOf(raw); len(own) > 0 {
			return nil, cli.Usage(hint.With(fmt.Errorf("--encrypt-to: %s contains a secret key", value), "use its public key:%s", hint.Command("--encrypt-to", own[len(own)-1])))
		}
		if err != nil {
			return nil, cli.Usage(hint.With(fmt.Errorf("--encrypt-to: %s", codec.Abbreviate(err.Error())),
				"copy the whole public key from the comment in the file of its secret key; %s", createAgeKey))
		}
		all = append(all, some...)
	}
	if err := codec.CheckRecipients(codec.Codec{Recipients: all}.RecipientNames()); err != nil {
		return nil, cli.Usage(fmt.Errorf("--encrypt-to: %w", err))
	}
	return all, nil
}
