package commands

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// Durations are shown without units that are zero.
func TestDurationsInHelpAreShort(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"30s": "30s", "2m0s": "2m", "2m30s": "2m30s", "10m0s": "10m", "26h0m0s": "26h", "1h10m0s": "1h10m", "0s": "0",
	} {
		d, err := time.ParseDuration(value)
		if err != nil {
			t.Fatal(err)
		}
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.Duration("d", d, "")
		if got := (shortDuration{flags.Lookup("d").Value}).String(); got != want {
			t.Errorf("%s is shown as %s, want %s", value, got, want)
		}
	}
}

// In kube get, -w means --watch. So the help of etcdkit always sets the format with -o.
func TestHelpSetsTheFormatWithO(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../docs/reference/etcdkit*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no reference pages: %v", err)
	}
	withW := regexp.MustCompile(`.*-w\s(json|yaml|table|simple|wide|fields|protobuf|sarif|fio-json)`)
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range withW.FindAllString(string(text), -1) {
			if !strings.Contains(line, "etcdctl ") {
				t.Errorf("%s: use -o in %q", page, line)
			}
		}
	}
}
