package repository

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

// ParseRecipients parses age recipients, one per line.
func ParseRecipients(raw []byte) ([]age.Recipient, error) {
	return age.ParseRecipients(bytes.NewReader(text.Trimmed(raw)))
}

// CreateIdentity stores a new age identity durably, and returns its recipient. It never overwrites a file.
func CreateIdentity(path string) (recipient string, err error) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	_, err = fmt.Fprintf(f, "# public key: %s\n%s\n", id.Recipient(), id)
	if err := errors.Join(err, f.Sync(), f.Close(), wholefile.SyncDir(filepath.Dir(path))); err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	return id.Recipient().String(), nil
}

// RecipientOf returns the recipient of the first identity in a file, or "".
func RecipientOf(raw []byte) string {
	if ids, err := ParseIdentities(raw); err == nil {
		if id, ok := ids[0].(*age.X25519Identity); ok {
			return id.Recipient().String()
		}
	}
	return ""
}
