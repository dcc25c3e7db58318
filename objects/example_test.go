package objects_test

import (
	"fmt"
	"log"

	"github.com/etcdkit/etcdkit/objects"
)

func ExampleNewDecoder() {
	// Kubernetes stores most objects as protobuf.
	value := []byte("k8s\x00\n\x0f\n\x02v1\x12\tNamespace\x12\b\n\x06\n\x04shop")

	object, err := objects.NewDecoder().Decode("/registry/namespaces/shop", value)
	if err != nil {
		log.Fatal(err)
	}
	object.Mask() // hides the values of a Secret
	asJSON, err := object.MarshalJSON()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(object.APIVersion, object.Kind)
	fmt.Println(string(asJSON))
	// Output:
	// v1 Namespace
	// {"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"},"spec":{},"status":{}}
}
