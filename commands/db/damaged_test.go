package db_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// damagedSources returns SOURCEs that are damaged in different ways, by what they are, and
// the flag that decrypts them.
func damagedSources(t *testing.T) (sources map[string]string, identity string) {
	t.Helper()
	dir := t.TempDir()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	plain, err := os.ReadFile(clitest.MixedKeyspace)
	if err != nil {
		t.Fatal(err)
	}
	encode := func(c codec.Codec) []byte {
		encoded, err := c.Encode(bytes.NewReader(plain))
		if err != nil {
			t.Fatal(err)
		}
		defer encoded.Close()
		content, err := io.ReadAll(encoded)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	flipped := func(b []byte) []byte {
		b = bytes.Clone(b)
		b[len(b)/2] ^= 1
		return b
	}
	compressed, encrypted := encode(codec.Codec{Compression: "zstd"}), encode(codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
	return map[string]string{
		"text":                      write("notes.txt", []byte("not a database")),
		"a truncated file":          write("short.db", plain[:len(plain)/2]),
		"a changed compressed file": write("flipped.zst", flipped(compressed)),
		"a truncated one":           write("short.zst", compressed[:len(compressed)/2]),
		"a changed encrypted file":  write("flipped.age", flipped(encrypted)),
		"a truncated encrypted one": write("short.age", encrypted[:len(encrypted)/2]),
		"an encrypted header":       write("header.age", encrypted[:60]),
		"a compressed text":         write("text.zst", compressedText(t)),
		"a backup":                  damagedBackup(t),
	}, "--identity=" + write("key.txt", []byte(id.String()+"\n"))
}

func compressedText(t *testing.T) []byte {
	t.Helper()
	var text bytes.Buffer
	w, err := codec.Codec{Compression: "zstd"}.NewWriter(&text)
	if err == nil {
		_, err = io.WriteString(w, "not a database")
	}
	if err != nil || w.Close() != nil {
		t.Fatal("compress a text: ", err)
	}
	return text.Bytes()
}

// damagedBackup returns a repository whose only backup was changed.
func damagedBackup(t *testing.T) string {
	t.Helper()
	repo := t.TempDir() + "/"
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	if code, _, errs := clitest.Run(t, "etcdkit", "--endpoints", endpoint, "snapshot", "save", repo); code != 0 {
		t.Fatalf("save: exit code %d\n%s", code, errs)
	}
	backups, err := filepath.Glob(repo + "*/*.db")
	if err != nil || len(backups) != 1 {
		t.Fatalf("found %q, %v; want one backup", backups, err)
	}
	content, err := os.ReadFile(backups[0])
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)/2] ^= 1
	if err := os.WriteFile(backups[0], content, 0o600); err != nil {
		t.Fatal(err)
	}
	return repo
}

// All commands that read a SOURCE end with the same exit code if it is damaged: 3. Those that
// compare or judge something else cannot tell. Without a SOURCE, none can.
func TestDamagedSourcesHaveOneExitCode(t *testing.T) {
	t.Parallel()
	sources, identity := damagedSources(t)
	const noBackup, missing = "a repository without a good backup", "a missing file"
	sources[noBackup], sources[missing] = damagedBackup(t), filepath.Join(t.TempDir(), "nothing-here")
	if code, out, errs := clitest.Run(t, "etcdkit", "snapshot", "verify", sources[noBackup]); code != 3 {
		t.Fatalf("verify: exit code %d\n%s%s", code, out, errs)
	}
	for command, want := range map[string]int{
		"db info SOURCE": 3, "db keys SOURCE": 3, "db get SOURCE k": 3, "db du SOURCE": 3,
		"kube events --from SOURCE":        3,
		"kube api-resources --from SOURCE": 3,
		"kube get pods --from SOURCE":      3, "kube describe pods --from SOURCE": 3, "kube du --from SOURCE": 3, "kube extract OUT --from SOURCE": 3,
		"playground --from SOURCE -- true": 3, "snapshot verify SOURCE --no-record": 3,
		"db diff SOURCE SOURCE": 4, "kube diff SOURCE SOURCE": 4, "kube history pod web --from SOURCE": 4, "secrets scan SOURCE": 4,
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			for name, source := range sources {
				line := strings.NewReplacer("SOURCE", source, "OUT", filepath.Join(t.TempDir(), "out")).Replace(command)
				args := strings.Fields(line)
				at := 2
				if args[0] == "playground" {
					at = 1
				}
				args = append(append([]string{"etcdkit"}, args[:at]...), append([]string{identity}, args[at:]...)...)
				want := want
				if name == missing || name == noBackup {
					want = 4
				}
				if code, out, errs := clitest.Run(t, args...); code != want {
					t.Errorf("%s: exit code %d, want %d\n%s%s", name, code, want, out, errs)
				}
			}
		})
	}
}
