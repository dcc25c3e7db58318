package output_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/output"
)

// pairs is a Mapping of names and values that take turns.
type pairs []any

func (p pairs) Len() int                  { return len(p) / 2 }
func (p pairs) Field(i int) (string, any) { return p[2*i].(string), p[2*i+1] }

// FuzzYAMLIsThatOfKubectl compares the order of names, and the style of texts and numbers, with the library of kubectl.
func FuzzYAMLIsThatOfKubectl(f *testing.F) {
	f.Add("kind", "apiVersion", "Kind", int64(-1), 1.5)
	f.Add("a10", "a9", "a_b", int64(math.MinInt64), 1e21)
	f.Add("f:spec", "f:", ".", int64(0), 1000000.0)
	f.Add("aZ", "a_", "aa", int64(7), 1e-7)
	f.Add("same", "same", "two\nlines \xff\xfe", int64(1), 0.0)
	f.Add("é", "z", strings.Repeat("long words ", 20), int64(1), -2.0)
	f.Fuzz(func(t *testing.T, a, b, c string, integer int64, float float64) {
		if all := a + b + c; strings.Contains(all, "<<") || strings.ContainsAny(all, "\u2028\u2029") || strings.Contains(all, `\u202`) {
			t.Skip("it gets more quotes than from kubectl")
		}
		values := []any{integer, uint64(integer), float, c, []byte(c), nil, true, []any{}}
		plain := map[string]any{}
		for i, name := range []string{a, b} { // the order of the library has cycles among three names with digits
			plain[string([]rune(name))] = values[i:]
		}
		text, err := json.Marshal(plain)
		if err != nil {
			t.Skip("JSON has no such number")
		}
		want, err := yaml.JSONToYAML(output.EscapeForYAML(text))
		if err != nil {
			t.Skip("a name is too long for kubectl")
		}
		for _, v := range []any{plain, output.EncodedJSON(text), pairs{a, values, b, values[1:]}} {
			if got, err := output.MarshalYAML(v); err != nil || string(got) != string(want) {
				t.Errorf("%T: got (%v)\n%s\nwant\n%s", v, err, got, want)
			}
		}
	})
}

func TestYAMLNeedsFewerAllocationsThanInKubectl(t *testing.T) {
	var list []any
	for range 100 {
		list = append(list, map[string]any{"name": "web", "image": "nginx", "port": int64(80), "ready": true})
	}
	ours := testing.AllocsPerRun(3, func() { _, _ = output.MarshalYAML(list) })
	theirs := testing.AllocsPerRun(3, func() { _, _ = yaml.Marshal(list) })
	if ours > theirs/2 {
		t.Errorf("%.0f allocations, and %.0f with the library of kubectl", ours, theirs)
	}
}
