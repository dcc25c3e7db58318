package extract

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

func TestTheFolderMustBeEmpty(t *testing.T) {
	t.Parallel()
	m := memory{"configmaps/a/x": object("v1", "ConfigMap", "a", "x", "", "")}
	dir := t.TempDir()
	if _, err := extractTo(t, dir, m, Options{}); err != nil {
		t.Fatal(err)
	}
	if _, err := extractTo(t, dir, m, Options{}); !errors.Is(err, errNotEmpty) {
		t.Errorf("a second extract into the directory: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "10-a", "20-configmaps-x.yaml")); err != nil {
		t.Errorf("the first extract is damaged: %v", err)
	}
}

// No name in a hostile file leads out of the folder.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	m := memory{
		"configmaps/../..":                         object("v1", "ConfigMap", "..", "..", "", ""),
		"configmaps/a/b\n\x1b[m":                   object("v1", "ConfigMap", "a", `b\n\u001b[m`, "", ""),
		"configmaps/a/" + strings.Repeat("x", 400): object("v1", "ConfigMap", "a", strings.Repeat("x", 400), "", ""),
	}
	parent := t.TempDir()
	if _, err := extractTo(t, filepath.Join(parent, "out"), m, Options{}); err != nil {
		t.Fatal(err)
	}
	found := 0
	err := filepath.WalkDir(parent, func(path string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			found++
			if rel, _ := filepath.Rel(parent, path); !strings.HasPrefix(rel, "out"+string(filepath.Separator)+namespaceStep) {
				t.Errorf("wrote %q", rel)
			}
		}
		return err
	})
	if err != nil || found != len(m) {
		t.Errorf("wrote %d files (%v), want %d", found, err, len(m))
	}
}

func TestNamesOfFilesStayDifferent(t *testing.T) {
	t.Parallel()
	seen := make(map[string]string)
	for _, name := range []string{"a", "A", "a:b", "a-b", "a/b", "..", strings.Repeat("x", 250), strings.Repeat("x", 251)} {
		_, file := place(kube.Key{Resource: "roles", Namespace: "n", Name: name}, false)
		if other, taken := seen[strings.ToLower(file)]; taken || len(file) > 255 || strings.ContainsAny(file, ":/") {
			t.Errorf("%q is written to %q, like %q", name, file, other)
		}
		seen[strings.ToLower(file)] = name
	}
}

// A tenant must not be able to choose a name that makes every extract fail.
func TestNoNameLooksLikeAHash(t *testing.T) {
	t.Parallel()
	_, file := place(kube.Key{Group: "rbac.authorization.k8s.io", Resource: "roles", Namespace: "a", Name: "b:c"}, false)
	name := strings.TrimSuffix(strings.TrimPrefix(file, "30-roles.rbac.authorization.k8s.io-"), ".yaml")
	if _, other := place(kube.Key{Group: "rbac.authorization.k8s.io", Resource: "roles", Namespace: "a", Name: strings.ReplaceAll(name, "_", "-")}, false); other == file {
		t.Errorf("two names lead to %s", file)
	}
}

// Two runs that begin at the same time both find an empty folder. The one that fails must
// not remove what the other one has written.
func TestAFailedRunKeepsTheFilesOfAnother(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	key := kube.Key{Resource: "configmaps", Namespace: "a", Name: "x"}
	o, err := objects.NewDecoder().Decode("x", []byte(object("v1", "ConfigMap", "a", "x", "", "")))
	if err != nil {
		t.Fatal(err)
	}
	var runs [2]*folder
	for i := range runs {
		runs[i], err = openFolder(t.Context(), dir, 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := runs[0].write(key, o, false); err != nil {
		t.Fatal(err)
	}
	if err := runs[1].write(key, o, false); !errors.Is(err, os.ErrExist) {
		t.Errorf("the second run: %v, want an error", err)
	}
	if err := errors.Join(runs[1].close(true), runs[0].close(false)); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "10-a", "20-configmaps-x.yaml")); err != nil {
		t.Errorf("the file of the first run: %v", err)
	}
}

// One object with an odd text must not prevent the extract of all others, and nothing in it
// may change.
func TestOddTextsAreKept(t *testing.T) {
	t.Parallel()
	for name, field := range map[string]string{
		"delete": `"a":"x\u007fy"`, "next line": `"a":"x\u0085y"`, "line separator": `"a":"\n\u2028 x"`, "byte order mark": `"a":"\ufeffx"`,
		"merge": `"<<":{"a":"b"}`, "long name": `"` + strings.Repeat("k", 1100) + `":"x"`,
	} {
		m := memory{"configmaps/a/x": object("v1", "ConfigMap", "a", "x", "", `,"data":{`+field+`}`)}
		dir := t.TempDir()
		if _, err := extractTo(t, dir, m, Options{}); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, "10-a", "20-configmaps-x.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		var got, want struct{ Data map[string]any }
		if !bytes.HasPrefix(text, []byte("{")) { // as kubectl recognizes JSON
			text, err = yaml.YAMLToJSON(text)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
		}
		if err := errors.Join(json.Unmarshal(text, &got), json.Unmarshal([]byte(`{"data":{`+field+`}}`), &want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestDecryptedObjectsAreReadableByTheirOwnerOnly(t *testing.T) {
	t.Parallel()
	m := memory{"configmaps/a/x": object("v1", "ConfigMap", "a", "x", "", "")}
	prefixes, dir := []string{"/registry"}, t.TempDir()
	catalog, err := objects.NewCatalog(t.Context(), m, prefixes, 0, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	reader := &objects.Reader{Keys: m, Prefixes: prefixes, Opener: kube.NewOpener(nil, nil)}
	if _, err := Run(t.Context(), reader, catalog, dir, Options{}); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(dir, "10-a", "20-configmaps-x.yaml")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v (%v), want mode 0600", info, err)
	}
}

func TestSecretsAreReadableByTheirOwnerOnly(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := memory{"secrets/a/x": object("v1", "Secret", "a", "x", "", `,"data":{"a":"eA=="}`)}
	if _, err := extractTo(t, dir, m, Options{IncludeSecrets: true}); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, "10-a", "20-secrets-x.yaml"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v (%v), want 0600", info.Mode(), err)
	}
	info, err = os.Stat(filepath.Join(dir, "10-a"))
	if err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("mode of the directory %v (%v), want 0700: names may be tokens", info.Mode(), err)
	}
}
