package objects

import (
	"errors"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// shownKey returns the etcd key of an item for output.
func (i *Item) shownKey() string {
	return output.Printable(strings.TrimSuffix(string(i.Record.Key), i.Name) + i.ShownName())
}

// Meta reads the metadata of an item. Errors are those of [ReadMeta].
func (i *Item) Meta() (*Meta, error) {
	if i.Err != nil {
		return nil, fmt.Errorf("decode %s: %w", i.shownKey(), i.Err)
	}
	return ReadMeta(i.shownKey(), i.Value)
}

// Decode decodes an item. Errors are those of [Decoder.Decode], and errOtherKind.
func (i *Item) Decode(d *Decoder) (*Object, error) { return i.DecodePart(d, nil) }

// DecodePart decodes a part of an item. Errors are those of Decode.
func (i *Item) DecodePart(d *Decoder, part Part) (*Object, error) {
	if i.Err != nil {
		return nil, fmt.Errorf("decode %s: %w", i.shownKey(), i.Err)
	}
	o, err := d.decodePart(i.shownKey(), i.Value, part)
	if err != nil {
		return nil, err
	}
	if kind := secretKind(i.Key); kind != "" && o.Kind != kind {
		return nil, fmt.Errorf("decode %s: %w", i.shownKey(), errOtherKind)
	}
	return o, nil
}

// errOtherKind means that the key of a Secret or a similar object has an object of another
// kind, or of none. [Object.Mask] would not find what is secret in it.
var errOtherKind = errors.New("the stored object does not belong to its key")
