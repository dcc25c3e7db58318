package sources

import (
	"errors"
	"fmt"
	"strings"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// signFlags name the keys that sign what is stored and that must have signed
// what is read.
type signFlags struct {
	trust        []string
	signWith     string
	signPassword string

	key *minisign.PrivateKey // of signWith, read once, because decrypting it is slow
}

// BindTrust defines the flag for the public keys that must have signed a backup.
func (f *RepoFlags) BindTrust() {
	f.FlagSet.StringSliceVar(&f.trust, "trust", nil, "trust only backups signed with this minisign public key, or with a key in this file; may be repeated")
	settings.Env(f.FlagSet, "trust")
	settings.Filled(f.FlagSet, "trust")
}

// BindSigning defines the flags for the secret key that signs new backups.
func (f *RepoFlags) BindSigning() {
	f.FlagSet.StringVar(&f.signWith, "sign-with", "", "file with a minisign secret key to sign stored backups and records")
	f.FlagSet.StringVar(&f.signPassword, "sign-password-file", "", "file with the password of the --sign-with key")
	settings.Env(f.FlagSet, "sign-with")
	settings.Env(f.FlagSet, "sign-password-file")
	settings.Filled(f.FlagSet, "sign-with", "sign-password-file")
}

// ReadSigning reads the keys. It refuses to sign with a key that the next command
// would not trust.
func (f *signFlags) ReadSigning(a *app.App) (s repository.Signing, err error) {
	s.Trust, err = f.trusted(a)
	if err != nil {
		return s, err
	}
	s.Key, err = f.signingKey(a)
	if err != nil {
		return s, err
	}
	if s.Key != nil && !s.TrustsItself() {
		return s, cli.Usage(hint.With(errors.New("--trust does not include the --sign-with key, so new backups would not be trusted"),
			"add the public key of --sign-with to --trust"))
	}
	return s, nil
}

// trusted reads the public keys of --trust.
func (f *signFlags) trusted(a *app.App) (all []minisign.PublicKey, err error) {
	for _, value := range f.trust {
		raw := []byte(value)
		if !isPublicKey(strings.TrimSpace(value)) {
			raw, err = a.ReadFile(value, cli.MaxSecretFile)
			if err != nil {
				return nil, cli.Usage(hint.With(fmt.Errorf("--trust: %w", err), "a public key begins with RW; any other value is the name of a file with public keys"))
			}
		}
		keys, err := repository.ParseTrust(raw)
		if err != nil {
			return nil, cli.Usage(text.Fault(fmt.Errorf("--trust %s: %w", value, err)))
		}
		all = append(all, keys...)
	}
	return all, nil
}

// signingKey reads the secret key of --sign-with, nil if there is none.
func (f *signFlags) signingKey(a *app.App) (*minisign.PrivateKey, error) {
	switch {
	case f.key != nil:
		return f.key, nil
	case f.signWith == "" && f.signPassword != "":
		return nil, cli.Usagef("--sign-password-file requires --sign-with")
	case f.signWith == "":
		return nil, nil
	}
	raw, err := a.ReadFile(f.signWith, cli.MaxSecretFile)
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("--sign-with: %w", err))
	}
	password := []byte{}
	if f.signPassword != "" {
		password, err = a.ReadFile(f.signPassword, cli.MaxSecretFile)
		if err != nil {
			return nil, cli.Usage(fmt.Errorf("--sign-password-file: %w", err))
		}
	}
	f.key, err = repository.ParseSigningKey(raw, text.Password(password))
	if err != nil {
		return nil, cli.Usage(text.Fault(fmt.Errorf("--sign-with %s: %w", f.signWith, err)))
	}
	return f.key, nil
}

// isPublicKey reports whether a value is a public key of minisign, not the name
// of a file.
func isPublicKey(value string) bool {
	return len(value) == publicKeyLength && strings.HasPrefix(value, "RW")
}

// publicKeyLength is the length of a minisign public key in base64: 42 bytes.
const publicKeyLength = 56
