package settings

import (
	"errors"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// RefuseKey returns an error if a value is the content of a file with a secret key: an age identity, a TLS
// key, a minisign key or an encryption configuration. Later messages would show it as the name of a file.
func RefuseKey(value string) error {
	has := func(text string) bool { return strings.Contains(value, text) }
	if has("AGE-SECRET-KEY-") || (has("PRIVATE KEY-----") && has("-----END")) || (has("untrusted comment:") && has("secret key")) ||
		(has("EncryptionConfig") && has("kind") && has("providers")) {
		return hint.With(errors.New("the value contains a secret key"), "store the key in a file, and give the name of that file")
	}
	return nil
}
