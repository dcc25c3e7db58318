package objects

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// stored returns the last value of each key that a real API server wrote.
func stored(t testing.TB) map[string][]byte { return storedIn(t, "../secrets/testdata/kube/mixed.db") }

// storedIn returns the last value of each key in a database.
func storedIn(t testing.TB, path string) map[string][]byte {
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	values := make(map[string][]byte)
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(_, v []byte) error {
			var kv mvccpb.KeyValue
			err := proto.Unmarshal(v, &kv)
			values[string(kv.Key)] = kv.Value
			return err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// Every stored value either decodes or says why not, and what is secret is
// never in a masked object or in an error.
func TestTheWholeKeyspace(t *testing.T) {
	t.Parallel()
	d := NewDecoder()
	count := make(map[string]int)
	for key, value := range stored(t) {
		if len(value) == 0 { // deleted
			continue
		}
		o, err := d.Decode(key, value)
		if sealed := (*EncryptedError)(nil); errors.As(err, &sealed) {
			count[sealed.Provider]++
			continue
		}
		if err != nil {
			count[err.Error()]++
			continue
		}
		count[o.Format.String()]++
		o.Mask()
		text, err := o.MarshalJSON()
		if err != nil || (o.Kind == "Secret" && strings.Contains(string(text), "MARKER")) || strings.Contains(string(text), "UExBSU5URVhU") {
			t.Errorf("%s shows a secret (%v)", key, err)
		}
	}
	t.Log(count)
	if count["protobuf"] < 180 || count["aescbc"] != 9 || count["secretbox"] != 7 || count["aesgcm"] != 4 {
		t.Errorf("found %v", count)
	}
}

func decodeText(t *testing.T, value string) (*Object, string) {
	o, err := NewDecoder().Decode("key", []byte(value))
	if err != nil {
		t.Fatal(err)
	}
	text, err := o.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	return o, string(text)
}

func TestUnknownFieldsAndKindsAreShown(t *testing.T) {
	t.Parallel()
	meta := "\n\x03\n\x01n" // the name n
	for name, tc := range map[string]struct{ value, want string }{
		"a kind":            {envelope("example.com/v1", "Widget", meta+"\x12\x02hi\x18\x05"), `"metadata":{"name":"n"},"2":"hi","3":5}`},
		"a field":           {envelope("v1", "Namespace", meta+"\xca\x3e\x03abc"), `"spec":{},"status":{},"1001":"abc"}`},
		"a repeated field":  {envelope("v1", "Namespace", meta+"\xc8\x3e\x01\xc8\x3e\x02"), `"1001":[1,2]}`},
		"a nested message":  {envelope("v1", "Namespace", meta+"\xca\x3e\x04\x0a\x02hi"), `"1001":{"1":"hi"}}`},
		"bytes":             {envelope("v1", "Namespace", meta+"\xca\x3e\x02\xff\xfe"), `"1001":"//4="}`},
		"another wire type": {envelope("v1", "Namespace", "\x08\x07"), `"1":7}`},
		"a custom resource": {`{"kind":"W","apiVersion":"a.b/v1","b":1.50,"a":"<&>"}`, `{"kind":"W","apiVersion":"a.b/v1","b":1.50,"a":"<&>"}`},
		"CBOR": {
			"\xd9\xd9\xf7\xa5\x44kind\x41W\x41a\x39\x01\x00\x41b\xd6\x42hi\x41c\x82\xf5\xf6\x41d\xf9\x3e\x00",
			`{"a":-257,"b":"aGk=","c":[true,null],"d":1.5,"kind":"W"}`,
		},
		"a JSON field of v1": {`{"kind":"Pod","apiVersion":"v1","new":1}`, `{"kind":"Pod","apiVersion":"v1","new":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			if _, got := decodeText(t, tc.value); !strings.HasSuffix(got, tc.want) {
				t.Errorf("got %s, want …%s", got, tc.want)
			}
		})
	}
}

// envelope returns an object as an API server stores it.
func envelope(apiVersion, kind, object string) string {
	field := func(tag, s string) string { return string(protowire.AppendString([]byte(tag), s)) }
	return "k8s\x00" + field("\n", field("\n", apiVersion)+field("\x12", kind)) + field("\x12", object)
}
