package clitest

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"aead.dev/minisign"
)

// KeyFiles writes a pair of minisign keys into a folder: NAME.key and NAME.pub. It
// returns the public key as one line.
func KeyFiles(t *testing.T, dir, name string) string {
	t.Helper()
	public, private, err := minisign.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := private.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	text, err := public.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	for ending, content := range map[string][]byte{".key": secret, ".pub": text} {
		if err := os.WriteFile(filepath.Join(dir, name+ending), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return public.String()
}
