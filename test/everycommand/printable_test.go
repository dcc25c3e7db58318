package everycommand_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// hostileText sets a terminal's title, clears it, turns text around
// and begins a line of its own.
const hostileText = "h\x1b]0;owned\a\x1b[2J\u009b2J\u202e\nHEALTHY\r"

// commandsThatShowText returns commands that show names, keys or their own arguments.
func commandsThatShowText(dir, repo, file string) [][]string {
	absent := filepath.Join(dir, hostileText)
	return [][]string{
		{"health"},
		{"health", "--strict"},
		{"member", "list"},
		{"endpoint", "status"},
		{"endpoint", "health"},
		{"endpoint", "hashkv"},
		{"check", "consistency"},
		{"defrag-all", "--dry-run", "--all"},
		{"alarm", "recover", "--dry-run"},
		{"role", "list"},
		{"user", "list"},
		{"role", "get", hostileText},
		{"user", "get", hostileText},
		{"snapshot", "save", filepath.Join(dir, "second.db")},
		{"snapshot", "list", repo},
		{"snapshot", "show", repo},
		{"snapshot", "verify", repo},
		{"snapshot", "age", repo},
		{"snapshot", "prune", repo, "--keep-last", "1", "--dry-run"},
		{"snapshot", "status", file},
		{"snapshot", "restore", file, "--data-dir", filepath.Join(dir, "restored")},
		{"db", "info", file},
		{"db", "keys", file},
		{"db", "du", file},
		{"secrets", "scan", file},
		{"secrets", "scan"},
		{"kube", "get", "widgets", "-A"},
		{"kube", "get", "widgets,namespaces,customresourcedefinitions", "-A", "--from", file},
		{"kube", "history", "widgets", hostileText, "-n", hostileText},
		{"kube", "describe", "widgets", "-A"},
		{"kube", "events", "-A"},
		{"kube", "api-resources"},
		{"kube", "du", "--by", "object"},
		{"kube", "du", "--by", "manager", "--from", file},
		{"kube", "writers", "--for", "1ms"},
		// what is only named in an error
		{"snapshot", "list", absent + "/"},
		{"db", "info", absent},
		{"get", "a", "--context", hostileText},
		{"snapshot", "list", "@" + hostileText},
		{"get", "a", "--endpoints", "http://" + hostileText},
		{hostileText},
		{"get", "--" + hostileText},
		{"member", "remove", hostileText},
		{"del", "--prefix", "/registry"},
		{"move-leader", hostileText},
		{"disk", "check", filepath.Join(file, hostileText)},
		{"lease", "revoke", hostileText},
	}
}

// Whatever has a name from outside is shown so that no terminal takes it for
// commands, on a terminal and in a file that is looked at later.
func TestTextFromOutsideIsMadePrintable(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{Members: 1, Configure: func(_ int, cfg *embed.Config) { cfg.Name = hostileText }})
	client := etcdtest.Client(t, c.Endpoints()...)
	s := &clitest.Session{T: t, Endpoint: c.Endpoints()[0], Client: client}
	s.Put("/registry/secrets/"+hostileText+"/"+hostileText, "v"+hostileText)
	for key, object := range hostileWidgets(t) {
		s.Put("/registry/"+key, object)
	}
	if _, err := client.RoleAdd(t.Context(), hostileText); err != nil {
		t.Fatal(err)
	}
	if _, err := client.UserAdd(t.Context(), hostileText, "p"); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	repo, file := filepath.Join(dir, "repo")+"/", filepath.Join(dir, "snap.db")
	for _, target := range []string{repo, file} {
		if got := s.Run("snapshot", "save", target); got.Code != 0 {
			t.Fatal(got)
		}
	}
	manifests, err := filepath.Glob(filepath.Join(repo, "*", "*.json"))
	if err != nil || len(manifests) != 1 {
		t.Fatalf("%v, %v", manifests, err)
	}
	defaceManifest(t, manifests[0])
	for _, line := range commandsThatShowText(dir, repo, file) {
		for _, terminal := range []bool{false, true} {
			format := map[bool]string{false: "simple", true: "table"}[terminal]
			got := s.Show(terminal, append(line, "-w", format)...)
			if bad := unprintable(got.Out + got.Err); bad != "" {
				t.Errorf("%q, terminal %v, %s: %q reaches the reader in\n%q\n%q", line, terminal, format, bad, got.Out, got.Err)
			}
		}
	}
	// On a terminal keys and values are made printable too, and JSON stays JSON.
	// For a pipe they are exact.
	get := []string{"get", "--prefix", "/registry"}
	if got := s.Show(true, get...); unprintable(strings.ReplaceAll(got.Out, "\n", "")) != "" || !strings.Contains(got.Out, `\x1b]0;owned`) {
		t.Errorf("get on a terminal: %q", got.Out)
	}
	if got := s.Show(true, "member", "list", "-w", "json"); unprintable(got.Out) != "" || !json.Valid([]byte(got.Out)) {
		t.Errorf("JSON on a terminal: %q", got.Out)
	}
	if got := s.Show(false, get...); !strings.Contains(got.Out, "v"+hostileText+"\n") {
		t.Errorf("get into a pipe: %q", got.Out)
	}
}

// hostileWidgets returns a custom resource and its definition, with the hostileText in each name.
func hostileWidgets(t *testing.T) map[string]string {
	t.Helper()
	quoted, err := json.Marshal(hostileText)
	if err != nil {
		t.Fatal(err)
	}
	objects := map[string]string{
		"apiextensions.k8s.io/customresourcedefinitions/widgets.example.com": `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
			"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},
			"versions":[{"name":"v1","served":true,"storage":true,"additionalPrinterColumns":[{"name":TEXT,"type":"string","jsonPath":".spec.a"}]}]}}`,
		"example.com/widgets/" + hostileText + "/" + hostileText: `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":TEXT,"namespace":TEXT,
			"managedFields":[{"manager":TEXT,"operation":"Update","time":"2026-01-02T00:00:00Z"}]},"spec":{"a":TEXT}}`,
	}
	for key, object := range objects {
		objects[key] = strings.ReplaceAll(object, "TEXT", string(quoted))
	}
	return objects
}

// defaceManifest puts the hostileText name wherever a manifest has text.
func defaceManifest(t *testing.T, path string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var m map[string]any
	if err := json.Unmarshal(raw, &m); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"memberName", "endpoint", "etcdVersion", "storageVersion", "toolVersion"} {
		m[key] = hostileText
	}
	m["labels"] = map[string]string{hostileText: hostileText}
	m["writer"] = map[string]string{"host": hostileText, "run": hostileText}
	raw, err = json.Marshal(m)
	if err == nil {
		err = os.WriteFile(path, raw, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// unprintable returns the first thing in text that a terminal could take for a
// command, or that pretends to be a verdict.
func unprintable(text string) string {
	if !utf8.ValidString(text) {
		return "bytes that are not UTF-8"
	}
	for line := range strings.SplitSeq(text, "\n") {
		if line == "HEALTHY\\x0d" || line == "HEALTHY" {
			return line
		}
	}
	for _, r := range text {
		if r != '\n' && r != '\t' && (r < 0x20 || (r >= 0x7f && r < 0xa0) || r == '\u202e') {
			return string(r)
		}
	}
	return ""
}
