// Package objects reads the objects that Kubernetes stores in etcd, without an
// API server. It shows an object as the API server would, and also what a newer
// or older API server has stored and this package does not know. It does not
// decrypt objects; package kube does.
//
// Other programs can rely on what the example of [NewDecoder] uses.
// All else may change in any release.
package objects

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects/internal/schema"
)

// errNotObject means that a value is not a Kubernetes object.
var errNotObject = errors.New("not a Kubernetes object")

// EncryptedError means that a value is encrypted.
type EncryptedError struct{ Provider, Key string }

func (e *EncryptedError) Error() string {
	if e.Key == "" {
		return "encrypted by " + e.Provider
	}
	return fmt.Sprintf("encrypted by %s with key %s", e.Provider, e.Key)
}

// Object is a decoded object.
type Object struct {
	APIVersion string
	Kind       string
	Format     kube.Format // in which etcd stores it
	Fields     Fields      // in the order of the API server
}

// MarshalJSON returns the object as the API server writes it.
func (o *Object) MarshalJSON() ([]byte, error) { return o.Fields.MarshalJSON() }

// Decoder decodes objects. It must not be used by several goroutines at the same
// time.
type Decoder struct {
	types *schema.Set
	left  int  // how many more values the current object may have
	part  Part // of the message that is being decoded
}

// NewDecoder returns a decoder of all kinds.
func NewDecoder() *Decoder { return &Decoder{types: schema.New()} }

const (
	// maxDepth bounds the nesting of an object.
	maxDepth = 500
	// maxValues bounds the memory of an object. In protobuf, two bytes can be an
	// element with very many empty fields.
	maxValues = 2_000_000
)

var (
	errTooDeep = fmt.Errorf("nested more than %d levels deep", maxDepth)
	errTooMany = fmt.Errorf("more than %d values", maxValues)
)

// Decode decodes the value of an etcd key. Errors name the key and contain
// nothing of the value. The error wraps an [*EncryptedError] if the value is
// encrypted, and errNotObject if an API server cannot have written it.
func (d *Decoder) Decode(key string, value []byte) (*Object, error) {
	o, err := d.decode(value, 0)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", output.Printable(key), err)
	}
	return o, nil
}

// decodePart is like [Decoder.Decode], but it skips most fields that are not in the part,
// which is much faster. It does not find all damage in them.
func (d *Decoder) decodePart(key string, value []byte, part Part) (*Object, error) {
	d.part = part
	defer func() { d.part = nil }()
	return d.Decode(key, value)
}

func (d *Decoder) decode(value []byte, depth int) (*Object, error) {
	if depth == 0 {
		d.left = maxValues
	}
	format, fields, err := readFields(value, d.part)
	if err != nil {
		return nil, err
	}
	o := &Object{Format: format, Fields: fields}
	if format == kube.Protobuf {
		return o, d.decodeEnvelope(o, protobufBody(value), depth)
	}
	o.APIVersion, o.Kind = o.Fields.text("apiVersion"), o.Fields.text("kind")
	if o.Kind == "" && depth == 0 { // what is secret in it would be unknown, too
		return nil, errNotObject
	}
	m := d.types.Kind(o.APIVersion, o.Kind)
	if m == nil && o.Kind == "Secret" { // of an unknown version, so be careful
		m = d.types.Message("core.v1.Secret")
	}
	markUnknown(o.Fields, m)
	return o, nil
}

// readFields returns the format of a stored object, and at least the fields in the part. It
// returns no fields for protobuf, which does not contain their names.
func readFields(value []byte, part Part) (format kube.Format, fields Fields, err error) {
	storage := kube.Classify(value)
	switch storage.Format {
	case kube.Protobuf:
	case kube.JSON:
		fields, err = parseJSONObject(value, part)
	case kube.CBOR:
		fields, err = parseCBORObject(value)
	case kube.Encrypted:
		return storage.Format, nil, &EncryptedError{Provider: storage.Provider, Key: storage.Key}
	default:
		return storage.Format, nil, errNotObject
	}
	if err != nil {
		err = fmt.Errorf("invalid %s: %w", storage.Format, err)
	}
	return storage.Format, fields, err
}

// protobufBody returns the message runtime.Unknown of an object that is stored as protobuf.
func protobufBody(value []byte) []byte { return value[len("k8s\x00"):] }

// decodeEnvelope decodes the message runtime.Unknown, which contains the type and
// the bytes of an object.
func (d *Decoder) decodeEnvelope(o *Object, b []byte, depth int) error {
	var meta, raw []byte
	var rest []wireField
	err := eachField(b, func(f wireField) {
		switch {
		case f.number == 1 && f.typ == protowire.BytesType:
			meta = append(meta, f.bytes...)
		case f.number == 2 && f.typ == protowire.BytesType:
			raw = f.bytes
		case len(f.bytes) > 0 || f.typ != protowire.BytesType: // the encoding and the type of raw, usually empty
			rest = append(rest, f)
		}
	})
	if err == nil {
		err = eachField(meta, func(f wireField) {
			switch f.number {
			case 1:
				o.APIVersion = string(f.bytes)
			case 2:
				o.Kind = string(f.bytes)
			}
		})
	}
	if err != nil {
		return fmt.Errorf("invalid protobuf: %w", err)
	}
	m := d.types.Kind(o.APIVersion, o.Kind)
	if m == nil {
		m = d.types.Message("meta.v1.PartialObjectMetadata") // metadata is field 1 of every kind
	}
	fields, _, err := d.fields(m, raw, depth)
	if err != nil {
		return fmt.Errorf("invalid protobuf: %w", err)
	}
	o.Fields = Fields{{Name: "kind", Value: o.Kind}, {Name: "apiVersion", Value: o.APIVersion}}
	o.Fields = append(append(o.Fields, fields...), unknownFields(rest, 0)...)
	return nil
}
