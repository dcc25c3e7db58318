// Command sample writes the objects of a small, invented Kubernetes cluster for package sample:
//
//	go run . FILE
//
// Kubernetes' own types encode them, so the values are exactly those that an API server
// stores. The result is always the same.
package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"time"

	"github.com/klauspost/compress/zstd"
	apiextensions "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1beta1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

func main() {
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

func run(path string) error {
	utilruntime.Must(apiextensions.AddToScheme(scheme.Scheme))
	c := newCluster()
	c.addNodes()
	c.addNamespaces()
	for _, a := range apps() {
		c.deploy(a)
	}
	c.addDatabases()
	c.addBookkeeping()
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return err
	}
	packed := packer.EncodeAll(c.writes, nil)
	fmt.Fprintf(os.Stderr, "%d writes, %d bytes, %d compressed\n", c.count, len(c.writes), len(packed))
	return os.WriteFile(path, packed, 0o644)
}

// write adds a write to the file: the key and the value, each after its length, and how
// often the cluster repeats it, in milliseconds.
func (c *cluster) write(key string, value []byte, every time.Duration) {
	c.count++
	for _, part := range [][]byte{[]byte(key), value} {
		c.writes = binary.AppendUvarint(c.writes, uint64(len(part)))
		c.writes = append(c.writes, part...)
	}
	c.writes = binary.AppendUvarint(c.writes, uint64(every.Milliseconds()))
}

// encode returns an object as the API server stores it.
func encode(o runtime.Object) []byte {
	kinds, _, err := scheme.Scheme.ObjectKinds(o)
	utilruntime.Must(err)
	o.GetObjectKind().SetGroupVersionKind(kinds[0])
	value, err := runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), o)
	utilruntime.Must(err)
	return value
}
