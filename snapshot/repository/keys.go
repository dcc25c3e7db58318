package repository

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// ParseRecipients parses age recipients of both kinds, one per line. It skips comments. age's errors quote their input, so
// age gets only what looks like a public key: any other text may be a secret.
func ParseRecipients(raw []byte) (all []age.Recipient, err error) {
	for i, line := range strings.Split(string(text.Trimmed(raw)), "\n") {
		var recipient age.Recipient
		switch {
		case line == "" || line[0] == '#':
			continue
		case len(strings.Fields(line)) > 1:
			err = errors.New("a line must contain only a public key")
		case strings.HasPrefix(line, "age1pq1"):
			recipient, err = age.ParseHybridRecipient(line)
		case strings.HasPrefix(line, "age1"):
			recipient, err = age.ParseX25519Recipient(line)
		default:
			err = errors.New("a public key must begin with age1")
		}
		if err != nil {
			return nil, fmt.Errorf("error at line %d: %w", i+1, err)
		}
		all = append(all, recipient)
	}
	if len(all) == 0 {
		return nil, errors.New("no public key found")
	}
	return all, nil
}

// KeyKind is a kind of age key.
type KeyKind int

// The kinds of keys. The age of today's distributions reads only backups for a classic key.
const (
	Classic KeyKind = iota
	PostQuantum
)

func (k KeyKind) generate() (age.Identity, error) {
	if k == PostQuantum {
		return age.GenerateHybridIdentity()
	}
	return age.GenerateX25519Identity()
}

// CreateIdentity stores a new age identity durably, and returns its recipient. It never overwrites a file.
func CreateIdentity(path string, kind KeyKind) (recipient string, err error) {
	id, err := kind.generate()
	if err != nil {
		return "", err
	}
	recipient = codec.RecipientName(id)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	_, err = fmt.Fprintf(f, "# public key: %s\n%s\n", recipient, id)
	if err := errors.Join(err, f.Sync(), f.Close(), wholefile.SyncDir(filepath.Dir(path))); err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	return recipient, nil
}

// RecipientsOf returns the recipients of the identities in a file, in its order. It returns none for another file.
func RecipientsOf(raw []byte) (names []string) {
	ids, _ := ParseIdentities(raw)
	for _, id := range ids {
		names = append(names, codec.RecipientName(id))
	}
	return names
}

// KeyWarnings returns a warning if no recipient is common to the newest encrypted backups of all hosts, because no single
// secret key then restores each node. The backups are sorted oldest first.
func KeyWarnings(all []*Backup) []string {
	newest := map[string][]string{} // recipients by host
	for _, b := range all {
		if b.Encrypted() && b.Writer.Host != "" {
			newest[b.Writer.Host] = b.Recipients
		}
	}
	hosts := slices.Sorted(maps.Keys(newest))
	isCommon := func(recipient string) bool {
		return !slices.ContainsFunc(hosts, func(host string) bool { return !slices.Contains(newest[host], recipient) })
	}
	if len(hosts) < 2 || slices.ContainsFunc(newest[hosts[0]], isCommon) {
		return nil
	}
	return []string{"the newest backups of " + output.Printable(strings.Join(hosts, ", ")) + " have no public key in common, so no single key " +
		"decrypts them all; keep the secret key of each host, and give all hosts the same --encrypt-to"}
}
