package staticpod

import (
	"strings"
	"testing"
)

func TestSetFlag(t *testing.T) {
	t.Parallel()
	const head = "spec:\n  containers:\n  - name: etcd\n    "
	for before, want := range map[string]string{
		"command: [etcd]":                         "command: [etcd, --a=new]",
		"command: [etcd, --a=new]":                "command: [etcd, --a=new]",
		"command: [etcd, '--a=old'] # mine":       "command: [etcd, '--a=new'] # mine",
		"command: [etcd, --a, old, --ab=1]":       "command: [etcd, --a, new, --ab=1]",
		"command: [etcd, --a, --b]":               "command: [etcd, --a=new, --b]",
		"command: [etcd]\n    args: [--b]":        "command: [etcd]\n    args: [--b, --a=new]",
		"args: []\n    env: [{name: A, from: b}]": "args: []\n    env: [{name: A, value: new}]",
	} {
		d, err := ParseDocument([]byte(head + before))
		if err != nil {
			t.Fatal(err)
		}
		d.SetFlag("etcd", "a", "A", "new")
		got, err := d.Bytes()
		if err != nil || strings.TrimSpace(string(got)) != head+want || d.HasChanged() != (before != want) {
			t.Errorf("%s: got %v, changed %t:\n%s", before, err, d.HasChanged(), got)
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add("spec: {containers: [{name: etcd, command: [etcd, --a, b], env: [{name: A}], volumeMounts: [{name: v}]}], volumes: [{name: v}]}")
	f.Fuzz(func(_ *testing.T, text string) {
		p, _ := Parse([]byte(text))
		c, _ := p.Container("etcd")
		Flags(c.Words())
		if d, err := ParseDocument([]byte(text)); err == nil {
			d.SetFlag("etcd", "a", "A", "new")
			d.RewriteFlags("etcd", func(name, _ string) (string, bool) { return "", name == "a" })
			d.MountDirectory("etcd", "v", "/v")
			_, _ = d.Bytes()
		}
	})
}
