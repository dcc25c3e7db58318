package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/need"
)

// The tests of the sample miss one limit: what decides at exactly three days.
func TestLongSurvivorsAreWhatNoTestNotices(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const survivors = "library.go:17: other answer when equal: late <= 3*day\n" +
		"library.go:17: (3*day)*9/8 instead of 3*day\n"
	args := []string{"-longest", "1m", "./testdata/library"}
	var out strings.Builder
	if err := run(t.Context(), args, &out); err != nil {
		t.Fatal(err)
	}
	list, table, _ := strings.Cut(out.String(), "        FILE")
	if list != survivors || !strings.Contains(table, "library.go       21      19   90 %") {
		t.Errorf("got\n%s", out.String())
	}

	var pure strings.Builder
	if err := run(t.Context(), append([]string{"-pure", "library_test.go"}, args...), &pure); err != nil || pure.String() != out.String() {
		t.Errorf("in one process: got %v and\n%s", err, pure.String())
	}

	earlier := filepath.Join(t.TempDir(), "earlier")
	if err := os.WriteFile(earlier, []byte(out.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	if err := run(t.Context(), append([]string{"-again", earlier}, args...), &out); err != nil || !strings.Contains(out.String(), "total        2       0    0 %") {
		t.Errorf("again: got %v and\n%s", err, out.String())
	}
}

func TestNextText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"3.5.26":               `"3.5.27"`,
		"k8s:enc:kms:v2:":      `"k8s:enc:kms:v3:"`,
		"9":                    `"10"`,
		"no number":            "",
		"2 words":              "",
		"%d of 2":              "",
		"20060102":             `"20060103"`,
		"99999999999999999999": "",
	} {
		if got := nextText(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
