package kube

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Format is the encoding of a stored object.
type Format uint8

// The formats. Unknown includes everything else and never counts as encrypted.
const (
	Unknown Format = iota
	Protobuf
	JSON
	CBOR
	Encrypted
)

// String returns the name of the format.
func (f Format) String() string {
	switch f {
	case Protobuf:
		return "protobuf"
	case JSON:
		return "json"
	case CBOR:
		return "cbor"
	case Encrypted:
		return "encrypted"
	default:
		return "unknown"
	}
}

// Plain reports whether the object is in clear text.
func (f Format) Plain() bool { return f == Protobuf || f == JSON || f == CBOR }

const (
	protobufMagic  = "k8s\x00"
	encryptedMagic = "k8s:enc:"
	cborMagic      = "\xd9\xd9\xf7" // the tag of self-described CBOR

	maxName  = 253  // maximum length of a key's or provider's name
	maxKeyID = 1024 // maximum length that the API server accepts from a plugin
)

// Storage describes how a value is stored. It contains only names, no content.
type Storage struct {
	Format Format
	// Provider is "aescbc", "aesgcm", "secretbox", "kms:v1:NAME" or
	// "kms:v2:NAME". It is "" if the value is not encrypted.
	Provider string
	// Key is the name of the key, or its ID from the KMS. It is "" for KMS v1,
	// which stores no ID, and if it is unclear where the name ends.
	Key string
	// Cut is true if the format is Unknown only because the end of the value is
	// missing.
	Cut bool
}

// Classify returns how a complete value is stored. It checks the first bytes of
// the value, the fields that KMS v2 adds, and whether the encrypted data is long
// enough for its cipher.
func Classify(value []byte) Storage { return (*EncryptionConfig)(nil).Classify(value, true) }

// Classify returns how a value is stored. It recognizes the names of c's keys
// first, because they may contain colons; c may be nil. complete is false if the
// end of the value is missing.
func (c *EncryptionConfig) Classify(value []byte, complete bool) Storage {
	switch {
	case IsProtobuf(value):
		return Storage{Format: Protobuf}
	case bytes.HasPrefix(value, []byte(encryptedMagic)):
		s, _ := c.split(value, complete)
		return s
	case bytes.HasPrefix(value, []byte(cborMagic)):
		return Storage{Format: CBOR}
	case isJSON(value):
		return Storage{Format: JSON}
	}
	return Storage{Cut: !complete && mayBegin(value)}
}

// mayBegin reports whether value is the incomplete beginning of a known format.
func mayBegin(value []byte) bool {
	for _, magic := range []string{protobufMagic, encryptedMagic, cborMagic} {
		if bytes.HasPrefix([]byte(magic), value) {
			return true
		}
	}
	value = trimSpace(value)
	return len(value) == 0 || (len(value) == 1 && value[0] == '{')
}

// isStorage reports whether value has a format that only API servers write.
func isStorage(value []byte) bool {
	return slices.ContainsFunc([]string{protobufMagic, encryptedMagic, cborMagic}, func(magic string) bool { return bytes.HasPrefix(value, []byte(magic)) })
}

// isStorageJSON reports whether value looks like a Kubernetes object in JSON, a
// format that API servers support. Other programs may write such JSON as well.
func isStorageJSON(value []byte) bool {
	const head = 512 // kind and apiVersion come first
	value = value[:min(len(value), head)]
	return len(value) > 1 && value[0] == '{' && bytes.Contains(value, []byte(`"kind"`)) && bytes.Contains(value, []byte(`"apiVersion"`))
}

// isCoreJSON reports whether an object in JSON belongs to the core group, like
// Secrets.
func isCoreJSON(value []byte) bool {
	_, version, ok := bytes.Cut(value, []byte(`"apiVersion":`)) // the first one is the object's own
	return ok && bytes.HasPrefix(trimSpace(version), []byte(`"v1"`))
}

// isCoreYAML reports whether value begins like an object of the core group in
// YAML, a format that API servers support. They sort the fields.
func isCoreYAML(value []byte) bool { return bytes.HasPrefix(value, []byte("apiVersion: v1\n")) }

// isJSON reports whether value is an object in JSON. Like the API server, it
// accepts white space and a byte order mark at the beginning.
func isJSON(value []byte) bool {
	value = trimSpace(value)
	if len(value) < 2 || value[0] != '{' {
		return false
	}
	rest := trimSpace(value[1:])
	return len(rest) > 0 && (rest[0] == '"' || rest[0] == '}')
}

// trimSpace removes white space and byte order marks from the beginning.
func trimSpace(b []byte) []byte {
	return bytes.TrimLeftFunc(b, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
}

// envelope contains the fields that KMS v2 stores with an object. Its slices are
// parts of the value.
type envelope struct {
	data        []byte // encrypted with the data encryption key
	keyID       string // ID of the key encryption key
	dek         []byte // the data encryption key or its seed, encrypted by the plugin
	annotations [][]byte
	seed        bool // dek is a seed from which each object's key is derived
}

// parseEnvelope parses the protobuf message after the mark of KMS v2.
func parseEnvelope(b []byte) (envelope, error) {
	var e envelope
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return envelope{}, errEnvelope
		}
		b = b[n:]
		n = protowire.ConsumeFieldValue(num, typ, b)
		if n < 0 {
			return envelope{}, errEnvelope
		}
		if err := e.set(num, typ, b[:n]); err != nil {
			return envelope{}, err
		}
		b = b[n:]
	}
	if e.keyID == "" || len(e.data) == 0 || len(e.dek) == 0 {
		return envelope{}, errEnvelope
	}
	return e, nil
}

// set stores one field, given its encoded value.
func (e *envelope) set(num protowire.Number, typ protowire.Type, field []byte) error {
	if num == 5 && typ == protowire.VarintType {
		v, _ := protowire.ConsumeVarint(field)
		e.seed = v == 1
		if v > 1 {
			return errEnvelope
		}
		return nil
	}
	if num < 1 || num > 4 {
		return nil // a later API server may add fields
	}
	if typ != protowire.BytesType {
		return errEnvelope
	}
	content, _ := protowire.ConsumeBytes(field)
	switch num {
	case 1:
		e.data = content
	case 2:
		if len(content) > maxKeyID || !utf8.Valid(content) || bytes.IndexFunc(content, isControl) >= 0 {
			return errEnvelope
		}
		e.keyID = string(content)
	case 3:
		e.dek = content
	case 4:
		e.annotations = append(e.annotations, content)
	}
	return nil
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// ProtobufName returns the namespace and the name from the metadata of an object
// in protobuf. They are "" if they are missing or invalid.
func ProtobufName(value []byte) (namespace, name string) {
	if !IsProtobuf(value) {
		return "", ""
	}
	raw := firstField(value[len(protobufMagic):], 2) // runtime.Unknown.raw
	meta := firstField(raw, 1)                       // metadata, in every kind
	ns, n := firstField(meta, 3), firstField(meta, 1)
	if !isName(n) || (len(ns) > 0 && !isName(ns)) {
		return "", ""
	}
	return string(ns), string(n)
}

// firstField returns the content of the first length-delimited field num. If the
// message is truncated, it returns what is left of the field.
func firstField(message []byte, num protowire.Number) []byte {
	for len(message) > 0 {
		n, typ, tag := protowire.ConsumeTag(message)
		if tag < 0 {
			return nil
		}
		message = message[tag:]
		if n == num && typ == protowire.BytesType {
			size, m := protowire.ConsumeVarint(message)
			if m < 0 {
				return nil
			}
			message = message[m:]
			return message[:min(size, uint64(len(message)))]
		}
		size := protowire.ConsumeFieldValue(n, typ, message)
		if size < 0 {
			return nil
		}
		message = message[size:]
	}
	return nil
}

// isName reports whether b is a valid name of a namespace or a Secret: a DNS
// name. Other bytes are not shown, because they may be content.
func isName(b []byte) bool {
	for _, c := range b {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' {
			return false
		}
	}
	return len(b) > 0 && len(b) <= maxName
}

// IsProtobuf reports whether a value is an unencrypted object in the binary format of the API server.
func IsProtobuf(value []byte) bool { return bytes.HasPrefix(value, []byte(protobufMagic)) }
