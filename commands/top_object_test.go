package commands

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/top"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/objects"
)

func TestTopNamesAWriteThatChangedNothing(t *testing.T) {
	page := &top.Object{Key: "/registry/namespaces/shop"}
	value := []byte(`{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"}}`)
	addChanges(t.Context(), page, &objects.Reader{Prefixes: []string{"/registry"}}, []*keyspace.Record{
		{Key: []byte(page.Key), Value: value, CreateRevision: 2, ModRevision: 3, Version: 2},
		{Key: []byte(page.Key), Value: value, CreateRevision: 2, ModRevision: 2, Version: 1},
	})
	if row := strings.Join(page.Changes[0], " "); !strings.HasSuffix(row, " - - nothing changed") {
		t.Error(row)
	}
}
