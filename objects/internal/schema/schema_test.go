package schema

import (
	"os"
	"strings"
	"testing"
)

func TestTheEmbeddedSchemaIsTheReadableOne(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("schema.txt")
	if err != nil || unpack() != string(text) {
		t.Errorf("schema.txt.zst differs from schema.txt (%v): run make gen-kube", err)
	}
}

// Every type that a field names must exist, and two fields of a message cannot have
// the same name in JSON.
func TestEveryMessageIsComplete(t *testing.T) {
	t.Parallel()
	s := New()
	messages, fields := 0, 0
	for pkg, body := range s.packages {
		for line := range strings.Lines(body) {
			if line[0] < 'A' || line[0] > 'Z' {
				continue
			}
			m := s.Message(pkg + "." + strings.Fields(line)[0])
			if m == nil {
				t.Fatalf("%s has no message %s", pkg, line)
			}
			messages++
			names := make(map[string]bool)
			for _, f := range m.Fields() {
				if f.Number == 0 || f.Name == "" || (f.Message == nil && f.Scalar == "") || (names[f.Name] && !f.Embedded) {
					t.Errorf("%s has the field %+v", m.name, f)
				}
				names[f.Name] = true
				fields++
			}
		}
	}
	t.Logf("%d packages, %d messages, %d fields", len(s.packages), messages, fields)
	if messages < 1500 || fields < 5000 {
		t.Error("too little: the form of the file has changed")
	}
}

func TestKind(t *testing.T) {
	t.Parallel()
	s := New()
	for name, known := range map[string]bool{
		"v1 Pod": true, "apps/v1 Deployment": true, "v1 Status": true, "route.openshift.io/v1 Route": true,
		"apiextensions.k8s.io/v1beta1 CustomResourceDefinition": true, "policy/v1beta1 PodSecurityPolicy": true,
		"v1 pod": false, "v1 ": false, "v1 Pod\n": false, "example.com/v1 Widget": false, "- Quantity": false, " Pod": false,
	} {
		version, kind, _ := strings.Cut(name, " ")
		if got := s.Kind(version, kind) != nil; got != known {
			t.Errorf("%q: known is %v", name, got)
		}
	}
}
