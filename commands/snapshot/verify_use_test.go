package snapshot_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestAVerificationWithoutTheSecretKeyCannotTell(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	own, other, dir := must(age.GenerateX25519Identity())(t), must(age.GenerateX25519Identity())(t), t.TempDir()
	config := fmt.Sprintf("repositories:\n  main:\n    url: %s\n    identity: %s/key\n", g.repo, dir)
	if err := os.WriteFile(dir+"/config.yaml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	g.save("encrypted", "--encrypt-to", own.Recipient().String())
	if out, _ := expectRun(t, 4, "snapshot", "verify", g.repo, "-o", "json"); strings.Contains(strings.ReplaceAll(out, " ", ""), `"ok":true`) {
		t.Errorf("the result passes: %s", out)
	}
	expectRun(t, 0, "snapshot", "verify", g.repo, "--level", "stored")
	for key, code := range map[*age.X25519Identity]int{own: 0, other: 4} {
		if err := os.WriteFile(dir+"/key", []byte(key.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		expectRun(t, code, "snapshot", "verify", "@main", "--config", dir+"/config.yaml")
	}
}

func TestAVerificationFailsIfTheStoredConfigurationLacksTheKeyOfTheSecrets(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, "")
	key, iv := bytes.Repeat([]byte{1}, 32), make([]byte, aes.BlockSize)
	sealed := []byte(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a","namespace":"shop"}}`)
	padding := aes.BlockSize - len(sealed)%aes.BlockSize
	sealed = append(sealed, bytes.Repeat([]byte{byte(padding)}, padding)...)
	cipher.NewCBCEncrypter(must(aes.NewCipher(key))(t), iv).CryptBlocks(sealed, sealed)
	client := etcdtest.Client(t, g.Endpoints()...)
	must(client.Put(t.Context(), "/registry/secrets/shop/a", "k8s:enc:aescbc:v1:old:"+string(iv)+string(sealed)))(t)
	must(client.Put(t.Context(), "/registry/secrets/shop/b", "k8s:enc:kms:v2:vault:cannot be tried"))(t)

	identity, dir := must(age.GenerateX25519Identity())(t), t.TempDir()
	for name, code := range map[string]int{"old": 0, "new": 3} {
		config := "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n" +
			"  providers: [{aescbc: {keys: [{name: " + name + ", secret: " + base64.StdEncoding.EncodeToString(key) + "}]}}]\n"
		for file, text := range map[string]string{"/enc.yaml": config, "/key": identity.String()} {
			if err := os.WriteFile(dir+file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		g.repo = t.TempDir() + "/"
		save := clitest.Program(t, "etcdkit", g.Endpoints()[0], "snapshot save "+g.repo+" --include /enc.yaml --encrypt-to "+identity.Recipient().String())
		save.Env = append(save.Env, machine.Variable+"="+dir)
		if out, err := save.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		expectRun(t, code, "snapshot", "verify", g.repo, "--identity", dir+"/key")
		expectRun(t, 0, "snapshot", "age", g.repo, "--verified-max", "1h") // the backup is not marked as damaged
	}
}

func TestAVerificationFailsAfterALossButNotBeforeIt(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	full, _ := g.save("full")
	g.run(0, "del", "", "--from-key", "--yes", "--force")
	empty := g.saveInTrouble("empty")
	for _, selection := range []string{"--latest", "--drill", "--all", "--level=stored", empty.Name} {
		if _, errs := expectRun(t, 3, "snapshot", "verify", g.repo, selection); !strings.Contains(errs, "has lost data") {
			t.Errorf("%s does not name the loss: %s", selection, errs)
		}
	}
	expectRun(t, 0, "snapshot", "verify", g.repo, full.Name)
	wantMarkIn(t, g.repo+"latest", "empty") // it is not marked as damaged

	g.fill()
	g.save("back")
	expectRun(t, 0, "snapshot", "verify", g.repo, "--all")
}
