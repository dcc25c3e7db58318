//go:build bench

package objects

import (
	"strings"
	"testing"
)

// BenchmarkCustomResource reads a custom resource of 20 KB, which is stored as JSON. A table
// without columns of its own needs only the metadata, and kube du the last writer.
func BenchmarkCustomResource(b *testing.B) {
	value := []byte(`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w","namespace":"default","managedFields":` +
		`[{"manager":"kubectl","operation":"Update","time":"2026-01-02T00:00:00Z","fieldsV1":{"f:spec":{"f:items":{}}}}]},` +
		`"spec":{"items":[` + strings.Repeat(`{"weight":12,"name":"a \"text\"","list":["a","b"]},`, 400) + `{}]}}`)
	d := NewDecoder()
	for name, read := range map[string]func() error{
		"last writer": func() error { lastWriter(value); return nil },
		"metadata":    func() error { _, err := ReadMeta("w", value); return err },
		"everything":  func() error { _, err := d.Decode("w", value); return err },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(value)))
			for b.Loop() {
				if err := read(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
