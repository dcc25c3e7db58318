// Typed writes the objects of a database as Kubernetes' own Go types write them, as
// the expected results of the tests of package objects:
//
//	go run . FILE >../typed.jsonl
//
// It decodes the last revision of each key that is stored as protobuf.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	apiextensions "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1beta1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	apiregistration "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
)

// result is a line of the output.
type result struct {
	Key    string         `json:"key"`
	Object runtime.Object `json:"object"`
}

func main() {
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "typed:", err)
		os.Exit(1)
	}
}

func run(path string) error {
	utilruntime.Must(apiextensions.AddToScheme(scheme.Scheme))
	utilruntime.Must(apiregistration.AddToScheme(scheme.Scheme))
	values, order, err := read(path)
	if err != nil {
		return err
	}
	decoder := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	out := json.NewEncoder(os.Stdout)
	out.SetEscapeHTML(false)
	for _, key := range order {
		if !bytes.HasPrefix(values[key], []byte("k8s\x00")) {
			continue
		}
		object, _, err := decoder.Decode(values[key], nil, nil)
		if runtime.IsNotRegisteredError(err) { // the API server's own bookkeeping
			fmt.Fprintln(os.Stderr, "skipped", key)
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		if err := out.Encode(result{Key: key, Object: object}); err != nil {
			return err
		}
	}
	return nil
}

// read returns the last value of each key, and the keys in the order of their
// last revision. A deleted key has no value.
func read(path string) (values map[string][]byte, order []string, err error) {
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return nil, nil, err
	}
	defer db.Close()
	values = make(map[string][]byte)
	last := make(map[string]int)
	n := 0
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(_, v []byte) error {
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(v, &kv); err != nil {
				return err
			}
			key := string(kv.Key)
			values[key], last[key] = kv.Value, n
			order = append(order, key)
			n++
			return nil
		})
	})
	live := order[:0]
	for i, key := range order {
		if last[key] == i {
			live = append(live, key)
		}
	}
	return values, live, err
}
