package sources

import (
	"errors"
	"fmt"
	"strings"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// ReadSigning reads the keys. It refuses to sign with a key that the next command
// would not trust.
func (r *Repo) ReadSigning(a *app.App) (s repository.Signing, err error) {
	s.Trust, err = r.trusted(a)
	if err != nil {
		return s, err
	}
	s.Key, err = r.signingKey(a)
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
func (r *Repo) trusted(a *app.App) (all []minisign.PublicKey, err error) {
	for _, value := range r.Trust {
		raw := []byte(value)
		if !isPublicKey(strings.TrimSpace(value)) {
			raw, err = r.readKeyFile(a, value)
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
func (r *Repo) signingKey(a *app.App) (*minisign.PrivateKey, error) {
	switch {
	case r.key != nil:
		return r.key, nil
	case r.SignWith == "" && r.SignPasswordFile != "":
		return nil, cli.Usagef("--sign-password-file requires --sign-with")
	case r.SignWith == "":
		return nil, nil
	}
	raw, err := r.readKeyFile(a, r.SignWith)
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("--sign-with: %w", err))
	}
	password := []byte{}
	if r.SignPasswordFile != "" {
		password, err = r.readKeyFile(a, r.SignPasswordFile)
		if err != nil {
			return nil, cli.Usage(fmt.Errorf("--sign-password-file: %w", err))
		}
	}
	r.key, err = repository.ParseSigningKey(raw, text.Password(password))
	if err != nil {
		return nil, cli.Usage(text.Fault(fmt.Errorf("--sign-with %s: %w", r.SignWith, err)))
	}
	return r.key, nil
}

// isPublicKey reports whether a value is a public key of minisign, not the name
// of a file.
func isPublicKey(value string) bool {
	return len(value) == publicKeyLength && strings.HasPrefix(value, "RW")
}

// publicKeyLength is the length of a minisign public key in base64: 42 bytes.
const publicKeyLength = 56
