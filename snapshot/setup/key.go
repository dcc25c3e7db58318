package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// ErrNoKey means that the file for the key has other content.
var ErrNoKey = errors.New("found no secret key")

// ShareKey gives a repository without a key that of another one. The secret key need not be on this machine.
func (p *Plan) ShareKey(other Settings) {
	if !p.Settings.Has("encrypt-to") && !p.Settings.Has("identity") && other.Has("encrypt-to") {
		p.Settings.setDefault("encrypt-to", other["encrypt-to"]...)
		p.Settings.setDefault("identity", other["identity"]...)
	}
}

// FindKey finds the secret key of this machine, or decides to create one; for that, call ProbeStore first. It takes no recipient
// from the store, because whoever can write there could then read the next backup.
func (p *Plan) FindKey() error {
	path, isNamed := p.KeyFile, p.Settings.Has("identity")
	if isNamed {
		path = p.Settings.First("identity")
	}
	raw, err := regular.ReadFile(path, text.MaxFileSize)
	isMissing := errors.Is(err, fs.ErrNotExist)
	own := repository.RecipientsOf(raw)
	switch {
	case err != nil && !isMissing:
		return err
	case p.Settings.Has("encrypt-to"):
		isUsed := func(name string) bool { return slices.Contains(p.Settings["encrypt-to"], name) }
		if isMissing || (!isNamed && !slices.ContainsFunc(own, isUsed)) {
			return nil
		}
	case len(own) > 0: // a classic key must not undo the protection of a post-quantum one in the same file
		p.Settings.setDefault("encrypt-to", own[max(0, slices.IndexFunc(own, codec.IsPostQuantum))])
	case !isMissing || isNamed:
		return hint.With(fmt.Errorf("%w in %s", ErrNoKey, path), "name the public key with --encrypt-to")
	default:
		if err := p.refuseSecondKey(p.listing); err != nil {
			return err
		}
		p.CreatesKey = true
	}
	p.Key = path
	p.Settings.setDefault("identity", path)
	return nil
}

func (p *Plan) createKey() error {
	if err := os.MkdirAll(p.directory(), 0o700); err != nil {
		return err
	}
	recipient, err := repository.CreateIdentity(p.Key, p.KeyKind)
	if err == nil {
		p.Settings.setDefault("encrypt-to", recipient)
	}
	return err
}
