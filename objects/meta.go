package objects

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Meta is what all kinds of objects have. Reading it is much faster than decoding
// the object.
type Meta struct {
	APIVersion, Kind string
	Namespace, Name  string
	UID              string
	Created          time.Time
	Deleted          time.Time // when the deletion began, zero if it has not
	Labels           map[string]string
	Annotations      map[string]string
	Finalizers       []string
	Owners           []Owner
	Managers         []Manager // in the order of the object
	ManagersBytes    int       // size of the managed fields as stored
}

// Owner is an owner reference.
type Owner struct {
	APIVersion, Kind, Name, UID string
	Controller                  bool
}

// Manager is an entry of the managed fields: who wrote some fields last.
type Manager struct {
	Name        string
	Operation   string // Apply or Update
	Subresource string // such as status, "" for the object itself
	Time        time.Time
	Fields      []byte // the fields as JSON, in the format FieldsV1
}

// LastWriter returns the field manager that wrote last, or "" if the object does not
// say. The times have a resolution of a second. Of several managers with the same
// time, the last one in the list counts.
func (m *Meta) LastWriter() string {
	if len(m.Managers) == 0 {
		return ""
	}
	last := m.Managers[0]
	for _, w := range m.Managers[1:] {
		if !w.Time.Before(last.Time) {
			last = w
		}
	}
	return last.Name
}

// ReadMeta reads the metadata of a stored object, and finds only some damage in the rest.
// Errors contain nothing of the value. As in [Decoder.Decode], they wrap an [*EncryptedError] or errNotObject.
func ReadMeta(key string, value []byte) (*Meta, error) {
	m, err := readMeta(value)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", output.Printable(key), err)
	}
	return m, nil
}

func readMeta(value []byte) (*Meta, error) {
	format, fields, err := readFields(value, Part{"metadata": nil})
	switch {
	case err != nil:
		return nil, err
	case format == kube.Protobuf:
		return protobufMeta(protobufBody(value))
	}
	return fields.meta(), nil
}

// Meta returns the metadata of a decoded object.
func (o *Object) Meta() *Meta {
	m := o.Fields.meta()
	m.APIVersion, m.Kind = cmp.Or(m.APIVersion, o.APIVersion), cmp.Or(m.Kind, o.Kind)
	return m
}

func (f Fields) meta() *Meta {
	in, _ := f.Get("metadata").(Fields)
	m := &Meta{
		APIVersion: f.text("apiVersion"), Kind: f.text("kind"),
		Namespace: in.text("namespace"), Name: in.text("name"), UID: in.text("uid"),
		Created: in.time("creationTimestamp"), Deleted: in.time("deletionTimestamp"),
		Labels: in.texts("labels"), Annotations: in.texts("annotations"), Finalizers: in.list("finalizers"),
	}
	for _, v := range in.items("ownerReferences") {
		o, _ := v.(Fields)
		controller, _ := o.Get("controller").(bool)
		m.Owners = append(m.Owners, Owner{o.text("apiVersion"), o.text("kind"), o.text("name"), o.text("uid"), controller})
	}
	for _, v := range in.items("managedFields") {
		w, _ := v.(Fields)
		managed, _ := appendJSON(nil, w.Get("fieldsV1"))
		m.Managers = append(m.Managers, Manager{w.text("manager"), w.text("operation"), w.text("subresource"), w.time("time"), managed})
	}
	if managed := in.Get("managedFields"); managed != nil {
		text, _ := appendJSON(nil, managed)
		m.ManagersBytes = len(text)
	}
	return m
}

func (f Fields) items(name string) []any {
	items, _ := f.Get(name).([]any)
	return items
}

func (f Fields) texts(name string) map[string]string {
	fields, _ := f.Get(name).(Fields)
	if len(fields) == 0 {
		return nil
	}
	all := make(map[string]string, len(fields))
	for _, field := range fields {
		all[field.Name], _ = field.Value.(string)
	}
	return all
}

// time returns the time in a field, or the zero time.
func (f Fields) time(name string) time.Time {
	t, _ := time.Parse(time.RFC3339, f.text(name))
	return t
}

// protobufMeta reads the metadata in the envelope of a stored object. The numbers of
// the fields are those of runtime.Unknown and meta/v1's ObjectMeta.
func protobufMeta(b []byte) (*Meta, error) {
	m := &Meta{}
	var object, meta []byte
	err := eachField(b, func(f wireField) {
		switch f.number {
		case 1:
			_ = eachField(f.bytes, func(f wireField) {
				switch f.number {
				case 1:
					m.APIVersion = string(f.bytes)
				case 2:
					m.Kind = string(f.bytes)
				}
			})
		case 2:
			object = f.bytes
		}
	})
	if err == nil {
		err = eachField(object, func(f wireField) {
			if f.number == 1 && f.typ == protowire.BytesType {
				meta = append(slices.Clip(meta), f.bytes...) // several parts of a message are merged
			}
		})
	}
	if err == nil {
		err = eachField(meta, m.add)
	}
	if err != nil {
		return nil, fmt.Errorf("invalid protobuf: %w", err)
	}
	return m, nil
}

// add adds a field of meta/v1's ObjectMeta.
func (m *Meta) add(f wireField) {
	if f.typ != protowire.BytesType {
		return
	}
	switch f.number {
	case 1:
		m.Name = string(f.bytes)
	case 3:
		m.Namespace = string(f.bytes)
	case 5:
		m.UID = string(f.bytes)
	case 8:
		m.Created = wireTime(f.bytes)
	case 9:
		m.Deleted = wireTime(f.bytes)
	case 11:
		addEntry(&m.Labels, f.bytes)
	case 12:
		addEntry(&m.Annotations, f.bytes)
	case 13:
		m.Owners = append(m.Owners, wireOwner(f.bytes))
	case 14:
		m.Finalizers = append(m.Finalizers, string(f.bytes))
	case 17:
		m.ManagersBytes += len(f.bytes)
		m.Managers = append(m.Managers, wireManager(f.bytes))
	}
}

func addEntry(all *map[string]string, b []byte) {
	var key, value string
	_ = eachField(b, func(f wireField) {
		switch f.number {
		case 1:
			key = string(f.bytes)
		case 2:
			value = string(f.bytes)
		}
	})
	if *all == nil {
		*all = make(map[string]string)
	}
	(*all)[key] = value
}

func wireTime(b []byte) time.Time {
	var seconds, nanos uint64
	_ = eachField(b, func(f wireField) {
		switch f.number {
		case 1:
			seconds = f.num
		case 2:
			nanos = f.num
		}
	})
	if seconds == 0 && nanos == 0 {
		return time.Time{}
	}
	return time.Unix(int64(seconds), int64(int32(nanos))).UTC()
}

func wireOwner(b []byte) (o Owner) {
	_ = eachField(b, func(f wireField) {
		switch f.number {
		case 1:
			o.Kind = string(f.bytes)
		case 3:
			o.Name = string(f.bytes)
		case 4:
			o.UID = string(f.bytes)
		case 5:
			o.APIVersion = string(f.bytes)
		case 6:
			o.Controller = f.num != 0
		}
	})
	return o
}

func wireManager(b []byte) (w Manager) {
	_ = eachField(b, func(f wireField) {
		switch f.number {
		case 1:
			w.Name = string(f.bytes)
		case 2:
			w.Operation = string(f.bytes)
		case 4:
			w.Time = wireTime(f.bytes)
		case 7:
			_ = eachField(f.bytes, func(f wireField) { w.Fields = f.bytes })
		case 8:
			w.Subresource = string(f.bytes)
		}
	})
	return w
}
