package objects

import (
	"bytes"
	"context"
	"encoding/json/jsontext"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// Names that lastWriter returns if an object does not name its field manager.
const (
	unknownWriter   = "(unknown)"
	encryptedWriter = "(encrypted)"
)

// lastWriter returns the field manager that wrote a stored object last, as
// Meta.LastWriter does, and the size of the managed fields. It reads nothing else, and
// is several times faster than [ReadMeta]. The manager may share the memory of value.
func lastWriter(value []byte) (manager []byte, managedFields int) {
	switch kube.Classify(value).Format {
	case kube.Encrypted:
		return []byte(encryptedWriter), 0
	case kube.Protobuf:
		manager, managedFields = protobufWriter(protobufBody(value))
	case kube.JSON:
		manager, managedFields = jsonWriter(value)
	default:
		if m, err := readMeta(value); err == nil {
			manager, managedFields = []byte(m.LastWriter()), m.ManagersBytes
		}
	}
	if len(manager) == 0 {
		manager = []byte(unknownWriter)
	}
	return manager, managedFields
}

// WriterOf returns a function that works as lastWriter, but first decrypts a value with
// opener, unless that is nil.
func WriterOf(ctx context.Context, opener Opener) func(key kube.Key, etcdKey, value []byte) (manager []byte, managedFields int) {
	return func(key kube.Key, etcdKey, value []byte) ([]byte, int) {
		if opener != nil && kube.Classify(value).Format == kube.Encrypted {
			if plain, err := opener.Open(ctx, key, etcdKey, value); err == nil {
				value = plain
			}
		}
		return lastWriter(value)
	}
}

// protobufWriter reads the same fields as protobufMeta.
func protobufWriter(b []byte) (manager []byte, size int) {
	last := uint64(0)
	for object := range messages(b, 2) {
		for meta := range messages(object, 1) {
			for managed := range messages(meta, 17) {
				size += len(managed)
				name, at := managerAt(managed)
				if at >= last {
					manager, last = name, at
				}
			}
		}
	}
	return manager, size
}

// messages returns the fields of a message with this number that have bytes. It ends at
// an error.
func messages(b []byte, number protowire.Number) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for len(b) > 0 {
			found, typ, n := protowire.ConsumeTag(b)
			if n < 0 {
				return
			}
			b = b[n:]
			if typ != protowire.BytesType {
				n = protowire.ConsumeFieldValue(found, typ, b)
				if n < 0 {
					return
				}
				b = b[n:]
				continue
			}
			content, n := protowire.ConsumeBytes(b)
			if n < 0 || (found == number && !yield(content)) {
				return
			}
			b = b[n:]
		}
	}
}

// managerAt returns the name and the time in an entry of the managed fields. The time is
// in seconds, which is its resolution.
func managerAt(entry []byte) (name []byte, at uint64) {
	for text := range messages(entry, 1) {
		name = text
	}
	for when := range messages(entry, 4) {
		if number, typ, n := protowire.ConsumeTag(when); n > 0 && number == 1 && typ == protowire.VarintType {
			at, _ = protowire.ConsumeVarint(when[n:])
		}
	}
	return name, at
}

// jsonWriter reads the metadata only. An API server writes it before the specification.
func jsonWriter(value []byte) (manager []byte, size int) {
	dec := newJSONDecoder(bytes.TrimPrefix(value, []byte("\ufeff")))
	if !enterJSONField(dec, "metadata") || !enterJSONField(dec, "managedFields") || dec.PeekKind() != '[' {
		return nil, 0
	}
	_, _ = dec.ReadToken() // PeekKind has seen it
	start := dec.InputOffset() - 1
	var last []byte
	for dec.PeekKind() == '{' {
		var name, at []byte
		for field, err := range jsonNames(dec) {
			text, _ := dec.ReadValue() // its error also ends jsonNames
			switch {
			case err != nil:
				return nil, 0
			case string(field) == "manager":
				name = unquoted(text)
			case string(field) == "time":
				at = unquoted(text)
			}
		}
		if bytes.Compare(at, last) >= 0 { // the times are all in UTC, so their text sorts like them
			manager, last = name, at
		}
	}
	if end, err := dec.ReadToken(); err != nil || end.Kind() != ']' {
		return nil, 0
	}
	return manager, int(dec.InputOffset() - start)
}

// enterJSONField goes to the value of a field of the object that comes next, and reports whether it has one.
func enterJSONField(dec *jsontext.Decoder, name string) bool {
	if dec.PeekKind() != '{' {
		return false
	}
	for field, err := range jsonNames(dec) {
		if string(field) == name || err != nil || dec.SkipValue() != nil {
			return string(field) == name
		}
	}
	return false
}
