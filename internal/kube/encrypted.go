package kube

import (
	"bytes"
	"crypto/aes"
	"slices"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	gcmTag         = 16
	secretboxNonce = 24
	secretboxTag   = 16
	// nameAhead is the number of bytes to search for another colon. If there is
	// one, the end of a key's name is unclear.
	nameAhead = 64
)

// split parses the prefix k8s:enc:PROVIDER:VERSION:NAME: and returns the bytes
// after it. The format is Unknown if no API server writes such a prefix, or if
// the rest is too short for its cipher. To support a new KMS prefix, such as
// kms:v3, add it here, to fits, to Plugin.decryptValue and to parseKMS.
func (c *EncryptionConfig) split(value []byte, complete bool) (Storage, []byte) {
	rest := value[len(encryptedMagic):]
	provider, after, ok := cutName(rest)
	if !ok {
		return Storage{Cut: !complete && mayEndInName(rest)}, nil
	}
	version, rest, ok := cutName(after)
	if !ok {
		return Storage{Cut: !complete && mayEndInName(after)}, nil
	}
	var s Storage
	var sealed []byte
	switch provider + ":" + version {
	case "aescbc:v1", "aesgcm:v1", "secretbox:v1":
		name, after, ok := c.cutKeyName(provider, rest)
		if !ok {
			return Storage{Cut: !complete && mayEndInName(rest)}, nil
		}
		s, sealed = Storage{Format: Encrypted, Provider: provider, Key: name}, after
	case "kms:v1", "kms:v2":
		name, after, ok := cutName(rest)
		if !ok {
			return Storage{Cut: !complete && mayEndInName(rest)}, nil
		}
		s, sealed = Storage{Format: Encrypted, Provider: provider + ":" + version + ":" + name}, after
		if e, err := parseEnvelope(sealed); err == nil && version == "v2" {
			s.Key = e.keyID
		}
	default:
		return Storage{}, nil
	}
	if complete && !fitsProvider(provider+":"+version, sealed) {
		return Storage{}, nil
	}
	return s, sealed
}

// fitsProvider reports whether the length and the structure of sealed match the provider.
func fitsProvider(provider string, sealed []byte) bool {
	switch provider {
	case "aescbc:v1":
		return len(sealed) >= 2*aes.BlockSize && len(sealed)%aes.BlockSize == 0
	case "aesgcm:v1":
		return len(sealed) > gcmNonce+gcmTag
	case "secretbox:v1":
		return len(sealed) > secretboxNonce+secretboxTag
	case "kms:v1":
		_, data, ok := splitV1(sealed)
		return ok && len(data) > gcmNonce+gcmTag
	case "kms:v2":
		e, err := parseEnvelope(sealed)
		least := gcmNonce + gcmTag
		if e.seed {
			least += hkdfInfo
		}
		return err == nil && len(e.data) > least
	}
	return false
}

// cutKeyName splits the name of a key from the bytes after a provider's mark.
// Names may contain colons, so names from the configuration are tried first. If
// none matches and it is unclear which colon ends the name, cutKeyName returns ""
// as the name.
func (c *EncryptionConfig) cutKeyName(provider string, b []byte) (name string, rest []byte, ok bool) {
	configured := ""
	for _, known := range c.keyNames(provider) {
		if len(known) > len(configured) && len(b) > len(known) && b[len(known)] == ':' && string(b[:len(known)]) == known {
			configured = known
		}
	}
	if configured != "" {
		return configured, b[len(configured)+1:], true
	}
	name, rest, ok = cutName(b)
	if !ok {
		return "", nil, false
	}
	ends := nameEnds(b, len(name))
	if len(ends) == 1 {
		return name, rest, true
	}
	if i := slices.IndexFunc(ends, func(end int) bool { return endsWithTime(b[:end]) }); i >= 0 {
		ends = ends[i : i+1]
	}
	fits := slices.DeleteFunc(slices.Clone(ends), func(end int) bool { return !fitsProvider(provider+":v1", b[end+1:]) })
	if provider == AESCBC && len(fits) > 0 { // its data fills whole blocks
		ends = fits
	}
	if len(ends) > 1 {
		return "", b[ends[0]+1:], true
	}
	return string(b[:ends[0]]), b[ends[0]+1:], true
}

// nameEnds returns the offsets of the colons that may end a name, beginning with the first one.
func nameEnds(b []byte, first int) []int {
	ends := []int{first}
	for end := first; end < maxName; {
		rest := b[end+1:]
		next := bytes.IndexByte(rest[:min(len(rest), nameAhead)], ':')
		if next < 1 || !isPlainText(rest[:next]) {
			break
		}
		end += next + 1
		ends = append(ends, end)
	}
	return ends
}

// endsWithTime reports whether a name ends with a time in RFC 3339, as k3s and RKE2 name the key of each rotation.
func endsWithTime(name []byte) bool {
	for _, example := range []string{"2006-01-02T15:04:05Z", "2006-01-02T15:04:05+07:00"} {
		if len(name) < len(example) {
			break
		}
		if _, err := time.Parse(time.RFC3339, string(name[len(name)-len(example):])); err == nil {
			return true
		}
	}
	return false
}

// keyNames returns the names of a provider's keys in the configuration.
func (c *EncryptionConfig) keyNames(provider string) (names []string) {
	if c == nil {
		return nil
	}
	for _, rule := range c.Rules {
		for _, p := range rule.Providers {
			for _, k := range p.Keys {
				if p.Kind == provider {
					names = append(names, k.Name)
				}
			}
		}
	}
	return names
}

// cutName splits b at the first colon, if a valid name precedes it.
func cutName(b []byte) (string, []byte, bool) {
	i := bytes.IndexByte(b[:min(len(b), maxName+1)], ':')
	if i <= 0 || !isPlainText(b[:i]) {
		return "", nil, false
	}
	return string(b[:i]), b[i+1:], true
}

// mayEndInName reports whether b may be the beginning of a name that is cut off.
func mayEndInName(b []byte) bool {
	for len(b) > 0 && !utf8.FullRune(b[lastRune(b):]) {
		b = b[:lastRune(b)]
	}
	return len(b) <= maxName && bytes.IndexByte(b, ':') < 0 && isPlainText(b)
}

// lastRune returns the offset of the last character of b.
func lastRune(b []byte) int {
	for i := len(b) - 1; i > 0; i-- {
		if utf8.RuneStart(b[i]) {
			return i
		}
	}
	return 0
}

// isPlainText reports whether b is printable text. Other bytes are not shown,
// because they may be part of an object's content.
func isPlainText(b []byte) bool {
	return utf8.Valid(b) && bytes.IndexFunc(b, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}
