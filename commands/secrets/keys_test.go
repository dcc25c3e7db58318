package secrets_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/nacl/secretbox"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

// encryptedWith returns a Secret that the keys of providersWith decrypt.
func encryptedWith(key string) string {
	const secret = `{"apiVersion":"v1","kind":"Secret"}`
	block, _ := aes.NewCipher([]byte("\x00\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f")) // it has a valid length
	padding := aes.BlockSize - len(secret)%aes.BlockSize
	iv, data := bytes.Repeat([]byte{1}, aes.BlockSize), append([]byte(secret), bytes.Repeat([]byte{byte(padding)}, padding)...)
	cipher.NewCBCEncrypter(block, iv).CryptBlocks(data, data)
	return "k8s:enc:aescbc:v1:" + key + ":" + string(iv) + string(data)
}

// sealedWith returns a Secret under the secretbox key "key1", which is given in base64. Its nonce begins like the rest of a name.
func sealedWith(key string) string {
	raw, _ := base64.StdEncoding.DecodeString(key) // the conversion below checks it
	nonce := [24]byte{'x', ':'}
	return "k8s:enc:secretbox:v1:key1:" + string(secretbox.Seal(nonce[:], []byte(`{"apiVersion":"v1","kind":"Secret"}`), &nonce, (*[32]byte)(raw)))
}

// providersWith returns the line of a configuration that lists these keys.
func providersWith(names ...string) string {
	var keys []string
	for _, name := range names {
		keys = append(keys, "{name: "+name+", secret: AAECAwQFBgcICQoLDA0ODw==}")
	}
	return "  providers: [{aescbc: {keys: [" + strings.Join(keys, ", ") + "]}}, {identity: {}}]\n"
}

func TestAMissingKeyFailsOnlyForCurrentObjectsOfALiveCluster(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	backup, metrics := filepath.Join(dir, "backup.db"), filepath.Join(dir, "scan.prom")
	s.Put("/registry/secrets/shop/db", encryptedWith("old"))
	if got := s.Run("snapshot", "save", backup); got.Code != 0 {
		t.Fatalf("%+v", got)
	}
	want := func(code int, text, providers string, args ...string) {
		t.Helper()
		scan := []string{"secrets", "scan", "--metrics-file", metrics, "--encryption-config", fileWith(t, clearConfig+providers)}
		got := s.Run(append(scan, args...)...)
		written, err := os.ReadFile(metrics)
		alerts := strings.Contains(string(written), "\netcdkit_secrets_unopened 1\n")
		if err != nil || got.Code != code || alerts != (code == 3) || !strings.Contains(got.Out+got.Err, text) {
			t.Errorf("want exit code %d and %q, got %+v, %v\n%s", code, text, got, err, written)
		}
	}
	onlyNew := providersWith("new")
	want(0, `{"ok":true,`, providersWith("new", "old"), "-o", "json")
	want(3, `{"ok":false,`, onlyNew, "-o", "json")
	want(3, `shop/db  key "old" of aescbc is missing`, onlyNew, "--quiet")
	want(3, `add key "old"`, onlyNew+"- resources: [configmaps]\n"+providersWith("old"))
	want(0, `WARNING: the configuration lacks key "old"`, onlyNew, backup)
	want(0, `warning: the configuration lacks key "old"`, onlyNew, backup, "--quiet")
	want(3, `keep key "old" of aescbc as long as you may have to restore this copy`, onlyNew, backup, "--decrypt-check")

	s.Put("/registry/secrets/shop/db", encryptedWith("new"))
	want(0, "cannot decrypt 1 old revision", onlyNew, "--place", "live,history")
	s.Put("/tenant/secrets/shop/db", encryptedWith("theirs"))
	want(0, `WARNING: the configuration lacks key "theirs"`, onlyNew)
	want(3, "BAD", providersWith("theirs"))
}

func TestTheScanTriesEveryKeyOfAName(t *testing.T) {
	t.Parallel()
	s, backup := clitest.NewSession(t), filepath.Join(t.TempDir(), "backup.db")
	original, replacement := strings.Repeat("A", 43)+"=", strings.Repeat("B", 42)+"A="
	want := func(code int, text, providers string, args ...string) {
		t.Helper()
		got := s.Run(append([]string{"secrets", "scan", "--encryption-config", fileWith(t, clearConfig+"  providers: ["+providers+"]\n")}, args...)...)
		isDone := strings.Contains(got.Out, "done: ")
		if got.Code != code || !strings.Contains(strings.Join(strings.Fields(got.Out+got.Err), " "), text) || isDone != (text == "done: ") {
			t.Errorf("want exit code %d and %q, got %+v", code, text, got)
		}
	}
	provider := func(keys ...string) string {
		return "{secretbox: {keys: [{name: key1, secret: " + strings.Join(keys, "}, {name: key1, secret: ") + "}]}}"
	}
	s.Put("/registry/secrets/shop/db", sealedWith(original))
	if got := s.Run("snapshot", "save", backup); got.Code != 0 {
		t.Fatalf("%+v", got)
	}
	want(0, "done: ", provider(original))
	want(3, "add the earlier key back", provider(replacement))
	want(3, "put the earlier one first, and keep the replacement after it", provider(replacement))
	want(0, `WARNING: the configuration has key "key1" of secretbox, but it cannot decrypt 1 object`, provider(replacement), backup)
	want(3, "do not decrypt 1 stored value", provider(replacement), backup, "--decrypt-check")
	want(3, `keep the earlier key "key1" of secretbox as long as you may have to restore this copy`, provider(replacement), backup, "--decrypt-check")

	// The advice of the scan, in both of its forms.
	for _, both := range []string{provider(original, replacement), provider(original) + ", " + provider(replacement)} {
		want(0, "done: ", both)
	}
	// In the other order, the object still needs the earlier key.
	for _, both := range []string{provider(replacement, original), provider(replacement) + ", " + provider(original)} {
		want(0, "stale (1)", both)
		want(0, "decrypted 1 value, 0 failed", both, "--decrypt-check")
	}
	s.Put("/registry/secrets/shop/db", sealedWith(replacement))
	want(0, "done: ", provider(replacement))
	want(0, "cannot decrypt 1 old revision", provider(replacement), "--place", "live,history")
}
