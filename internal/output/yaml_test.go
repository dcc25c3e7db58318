package output_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// Every text is the same after it was written as YAML and read again.
func TestMarshalYAMLKeepsEveryText(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for r := rune(0); r <= 0xffff; r++ {
		if r > 0x2100 && r < 0xfe00 { // letters
			continue
		}
		want := map[string]string{"a": "a" + string(r) + "b", "c": string(r), "d": "\n" + string(r) + " x"}
		text, err := output.MarshalYAML(want)
		if err != nil {
			t.Errorf("%U: %v", r, err)
			continue
		}
		var got map[string]string
		if err := yaml.Unmarshal(text, &got); err != nil {
			t.Errorf("%U: %v in %q", r, err, text)
			continue
		}
		for name, value := range want {
			if got[name] != value {
				t.Errorf("%U: got %q from %q, want %q", r, got[name], text, value)
			}
		}
	}
}

// Names and values that mean something else in YAML are the same after they were written and
// read again, by a parser of YAML 1.1 and by one of YAML 1.2.
func TestMarshalYAMLKeepsWordsOfYAML(t *testing.T) {
	t.Parallel()
	for _, word := range []string{
		"<<", "<<x", "<< ", "=", "~", "null", "Null", "yes", "no", "on", "off", "y", "n", "true", "TRUE", "0", "0x1f", "0o17", "017", "1_000", "1:30", "1e3", ".inf",
		"-.INF", ".nan", "2026-01-01", "2026-01-01T00:00:00Z", "", " ", " x", "x ", "\n", "x\n\n", "\n x\n", "\t", "x: y", "x #y", "#", "- x", "-", "--- x", "---", "...", "? x",
		"?", ":", "!!binary eA==", "!x", "&a", "*a", "|", ">", "%YAML 1.1", "@", "`", "{", "}", "[", "]", ",", "'", `"`, `\`, `\u2028`, `\\u003c`, "\u2028", "x\u2029y", "\u2028quoted",
		"<<\u2028", "quoted", "quoted-\x01", "\x01quoted", "a\u2028\n b", "\u0085", strings.Repeat("long words ", 30) + "\u2028" + strings.Repeat(" and more", 30),
	} {
		want := map[string]any{word: "x", "list": []any{word}, "map": map[string]any{"<<": map[string]any{word: word}}}
		text, err := output.MarshalYAML(want)
		if err != nil {
			t.Errorf("%q: %v", word, err)
			continue
		}
		var old, current map[string]any
		if err := errors.Join(yaml.Unmarshal(text, &old), yamlv3.Unmarshal(text, &current)); err != nil || !reflect.DeepEqual(old, want) || !reflect.DeepEqual(current, want) {
			t.Errorf("%q became %q, which is read as %q and %q (%v)", word, text, old, current, err)
		}
	}
}

func TestMarshalYAMLReportsWhatHasNoJSON(t *testing.T) {
	t.Parallel()
	if text, err := output.MarshalYAML(func() {}); err == nil {
		t.Errorf("got %q, want an error", text)
	}
	if text, err := output.MarshalYAML(json.RawMessage(`{"b":1,"a":["x"]}`)); err != nil || string(text) != "a:\n- x\nb: 1\n" {
		t.Errorf("got %q and %v", text, err)
	}
}
