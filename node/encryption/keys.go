package encryption

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/files/text"
)

const (
	keyBytes = 32

	// fileHead and the lines of the providers are also what the steps of "secrets scan" write.
	fileHead     = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers:\n"
	identityLine = "  - identity: {}\n"
)

// errOtherForm quotes nothing, because any part of the file can be a key.
var errOtherForm = errors.New("it is incomplete, or does not have the form that etcdkit writes")

// key is a key of the provider secretbox.
type key struct {
	name   string
	secret string // in base64
}

// newKey returns a random key. Its name comes from its hash, so two keys never share one.
func newKey() key {
	secret := make([]byte, keyBytes)
	_, _ = rand.Read(secret) // it never fails
	return keyWith(secret)
}

func keyWith(secret []byte) key {
	return key{name: "key-" + hashOf(secret)[:10], secret: base64.StdEncoding.EncodeToString(secret)}
}

// isHandMade reports whether the name of a key does not come from its secret, as after a replacement of that.
func (k key) isHandMade() bool {
	secret, err := base64.StdEncoding.DecodeString(k.secret)
	return err != nil || keyWith(secret) != k
}

func (k key) line() string {
	return "  - secretbox: {keys: [{name: " + k.name + ", secret: " + k.secret + "}]}\n"
}

// fitsLine reports whether a key needs no quotes, also in the YAML 1.1 of an API server. A name is printed, so it must be
// too short to be a key.
func (k key) fitsLine() bool {
	isBool := slices.Contains([]string{"y", "n", "yes", "no", "on", "off"}, strings.ToLower(k.name))
	return !isBool && regexp.MustCompile(`^[\w-]{1,24} [A-Za-z0-9+/]{43}=$`).MatchString(k.name+" "+k.secret)
}

// ring is the content of an encryption configuration. The zero value stands for none. Each ring has exactly one text, so
// the hash that an API server reports tells which keys it has, and with which one it encrypts.
type ring struct {
	keys []key // the oldest first
	// isActive means that the newest key encrypts. Otherwise that key is staged: it comes last, and only decrypts.
	isActive bool
}

func (r ring) isEmpty() bool { return len(r.keys) == 0 }
func (r ring) staged() ring  { return ring{keys: r.keys} }
func (r ring) active() ring  { return ring{keys: r.keys, isActive: true} }

// with returns the ring with a further key, which is staged.
func (r ring) with(k key) ring { return ring{keys: append(slices.Clone(r.keys), k)} }

// name returns the name of the newest key, or "".
func (r ring) name() string {
	if r.isEmpty() {
		return ""
	}
	return r.keys[len(r.keys)-1].name
}

// writer returns the number of the key that encrypts, from 1, or 0 if Secrets are written in clear text.
func (r ring) writer() int {
	if r.isActive || r.isEmpty() {
		return len(r.keys)
	}
	return len(r.keys) - 1
}

// covers reports whether r is another ring, or has come from it by rotations.
func (r ring) covers(other ring) bool {
	return len(other.keys) <= len(r.keys) && slices.Equal(r.keys[:len(other.keys)], other.keys)
}

func (r ring) text() []byte {
	var lines strings.Builder
	lines.WriteString(fileHead)
	for _, k := range slices.Backward(r.keys[:r.writer()]) {
		lines.WriteString(k.line())
	}
	lines.WriteString(identityLine)
	for _, k := range r.keys[r.writer():] {
		lines.WriteString(k.line())
	}
	return []byte(lines.String())
}

// hash returns what an API server reports that has loaded the ring.
func (r ring) hash() string {
	if r.isEmpty() {
		return ""
	}
	return hashOf(r.text())
}

func hashOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// stages returns r in its two forms, and all rings from which it has come. The first one is empty.
func (r ring) stages() (all []ring) {
	for n := range len(r.keys) + 1 {
		earlier := ring{keys: r.keys[:n]}
		all = append(all, earlier, earlier.active())
	}
	return all
}

// recognize returns the stage of r with a hash.
func (r ring) recognize(hash string) (found ring, isKnown bool) {
	for _, stage := range r.stages() {
		if stage.hash() == hash {
			return stage, true
		}
	}
	return ring{}, false
}

// isWrittenAs reports whether a text has the lines of the ring, with any line ends.
func (r ring) isWrittenAs(raw []byte) bool {
	return strings.TrimRight(strings.ReplaceAll(string(raw), "\r\n", "\n"), "\n")+"\n" == string(r.text())
}

// parseRing accepts the text of a ring with any comments and layout. Writing the ring back loses nothing else.
func parseRing(raw []byte) (ring, error) {
	var file struct {
		Resources []struct {
			Providers []struct {
				Secretbox struct {
					Keys []struct{ Name, Secret string }
				}
			}
		}
	}
	var given, wanted any
	doc, err := text.ParseYAML(raw)
	if err != nil || doc.Root == nil || doc.Next != 0 || doc.Root.Decode(&file) != nil || doc.Root.Decode(&given) != nil || len(file.Resources) != 1 {
		return ring{}, errOtherForm
	}
	var r ring
	for _, provider := range file.Resources[0].Providers {
		keys := provider.Secretbox.Keys
		switch {
		case len(keys) == 0: // identity
			slices.Reverse(r.keys)
		case !(key{keys[0].Name, keys[0].Secret}).fitsLine():
			return ring{}, errOtherForm
		default:
			r.keys = append(r.keys, key{keys[0].Name, keys[0].Secret})
		}
		r.isActive = len(keys) == 0
	}
	if r.isEmpty() || yaml.Unmarshal(r.text(), &wanted) != nil || !reflect.DeepEqual(given, wanted) {
		return ring{}, errOtherForm
	}
	return r, nil
}
