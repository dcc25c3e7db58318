//go:build full

package objects

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// current is the version of k8s.io/api whose types the schema follows.
const current = "v0.38.0"

// Kubernetes keeps an object of every kind, with all fields set, as each of its last
// versions wrote it. Each must decode to the JSON beside it, byte by byte for the
// current version. Older types write other empty values and another order.
func TestFixturesOfKubernetes(t *testing.T) {
	t.Parallel()
	d := NewDecoder()
	for _, version := range []string{current, "v0.33.13", "v0.29.15", "v0.25.9", "v0.20.6", "v0.17.5"} {
		folders, err := filepath.Glob(filepath.Join(moduleDir(t, "k8s.io/api@"+version), "testdata", "*", "core.v1.Pod.pb"))
		if err != nil || len(folders) == 0 {
			t.Fatalf("no fixtures in %s: %v", version, err)
		}
		for _, pod := range folders {
			// The alpha version of managedFields in 1.15 had a field that is shown by its
			// number.
			if folder := filepath.Dir(pod); filepath.Base(folder) != "v1.15.0" {
				checkFolder(t, d, version, folder)
			}
		}
	}
}

func checkFolder(t *testing.T, d *Decoder, version, folder string) {
	files, err := filepath.Glob(filepath.Join(folder, "*.pb"))
	if err != nil {
		t.Fatal(err)
	}
	same, all := 0, 0
	for _, file := range files {
		want, err := os.ReadFile(strings.TrimSuffix(file, ".pb") + ".json")
		if os.IsNotExist(err) || isNeverStored(file) { // without JSON, it is a second form of another file
			continue
		}
		value, err2 := os.ReadFile(file)
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		got := indented(t, d, value)
		if version != current || filepath.Base(folder) != "HEAD" {
			got, want = withoutEmpty(t, got), withoutEmpty(t, want)
		}
		all++
		if bytes.Equal(got, want) {
			same++
			continue
		}
		t.Errorf("%s of %s: %s", filepath.Base(file), version, firstDifference(got, want))
	}
	t.Logf("k8s.io/api %s, %s: %d of %d are equal", version, filepath.Base(folder), same, all)
}

// isNeverStored reports whether a fixture is of a kind that only requests have.
func isNeverStored(file string) bool {
	return slices.ContainsFunc([]string{".WatchEvent.", ".JobTemplate.", ".EphemeralContainers."}, func(kind string) bool {
		return strings.Contains(filepath.Base(file), kind)
	})
}

// withoutEmpty removes empty values from JSON and sorts its fields.
func withoutEmpty(t *testing.T, text []byte) []byte {
	var value any
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if err := dec.Decode(&value); err != nil {
		return text
	}
	out, err := json.MarshalIndent(prune(value), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func prune(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for name, inner := range v {
			v[name] = prune(inner)
			if v[name] == nil {
				delete(v, name)
			}
		}
		if len(v) > 0 {
			return v
		}
	case []any:
		for i := range v {
			v[i] = prune(v[i])
		}
		if len(v) > 0 {
			return v
		}
	case nil:
	default:
		if v != "" && v != false && v != json.Number("0") {
			return v
		}
	}
	return nil
}

func indented(t *testing.T, d *Decoder, value []byte) []byte {
	o, err := d.Decode("fixture", value)
	if err != nil {
		return []byte(err.Error())
	}
	text, err := o.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := json.Indent(&b, text, "", "  "); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func firstDifference(got, want []byte) string {
	g, w := strings.Split(string(got), "\n"), strings.Split(string(want), "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return "got " + g[i] + ", want " + w[i] + " after " + w[max(i-1, 0)]
		}
	}
	return "one ends early"
}

// moduleDir returns the folder of a module in the module cache.
func moduleDir(t *testing.T, module string) string {
	out, err := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", module).Output()
	var m struct{ Dir string }
	if err != nil || json.Unmarshal(out, &m) != nil {
		t.Fatalf("download %s: %v", module, err)
	}
	return m.Dir
}
