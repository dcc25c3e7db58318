package kube_test

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"filippo.io/age"
	"golang.org/x/crypto/nacl/secretbox"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestTheEncryptionConfigurationIsFoundOnTheNodeOrInTheBackup(t *testing.T) {
	t.Parallel()
	dir, endpoint := t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	key, nonce := [32]byte{1}, [24]byte{}
	const secret = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s","namespace":"a"},"type":"opened"}`
	for name, value := range map[string]string{
		"namespaces/a": `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"a"}}`,
		"secrets/a/s":  "k8s:enc:secretbox:v1:key1:" + string(secretbox.Seal(nonce[:], []byte(secret), &nonce, &key)),
	} {
		if _, err := etcdtest.Client(t, endpoint).Put(t.Context(), "/registry/"+name, value); err != nil {
			t.Fatal(err)
		}
	}
	nodeWith := func(key [32]byte) fstest.MapFS {
		return fstest.MapFS{
			"etc/kubernetes/pki/etcd/ca.crt": {}, "etc/kubernetes/pki/etcd/healthcheck-client.crt": {}, "etc/kubernetes/pki/etcd/healthcheck-client.key": {},
			"etc/kubernetes/manifests/kube-apiserver.yaml": {Data: []byte(
				"spec: {containers: [{name: kube-apiserver, command: [kube-apiserver, '--etcd-servers=" + endpoint + "', --encryption-provider-config=/etc/enc.yaml]}]}")},
			"etc/enc.yaml": {Data: []byte("{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets], " +
				"providers: [{secretbox: {keys: [{name: key1, secret: '" + base64.StdEncoding.EncodeToString(key[:]) + "'}]}}]}]}")},
		}
	}
	identity, err := age.GenerateX25519Identity()
	if err == nil {
		err = os.WriteFile(dir+"/key", []byte(identity.String()), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	node, rotated, laptop := nodeWith(key), nodeWith([32]byte{2}), fstest.MapFS{}
	const get, auto, backup = "kube get secret s -n a -o yaml", " --encryption-config auto", " --identity DIR/key --from DIR/repo/"
	for _, c := range []struct {
		root fstest.MapFS
		line string
		code int
		want string
	}{
		{node, "snapshot save DIR/plain.db", 0, ""},
		{node, "snapshot archive DIR/repo/ --once --include /etc/enc.yaml --encrypt-to " + identity.Recipient().String(), 0, ""},
		{node, get + auto, 0, "type: opened"},
		{node, get + auto + " --from DIR/plain.db", 0, "type: opened"},
		{node, get + " --show-secrets --from DIR/plain.db", 0, "type: opened"},
		{node, get + " --from DIR/plain.db", 4, auto},
		{laptop, get + auto + " --from DIR/plain.db", 2, "found no encryption configuration"},
		{laptop, get + auto + backup + "latest", 0, "type: opened"},
		{rotated, get + auto + backup + "@end", 0, "type: opened"},
		{laptop, "kube history secret s -n a" + auto + backup, 0, "created"},
		{laptop, "kube extract DIR/a --include-secrets" + backup, 0, "wrote 2 objects"},
		{laptop, "kube extract DIR/b" + backup, 4, "--encryption-config=auto"},
		{laptop, "kube extract DIR/c --include-secrets --from DIR/plain.db", 4, "--encryption-config=FILE"},
	} {
		var out clitest.LockedBuffer
		args := strings.Fields("etcdkit --endpoints " + endpoint + " " + strings.ReplaceAll(c.line, "DIR", dir))
		env := clitest.NewEnv(t, args, &out, &out)
		env.Machine = machinetest.New(t, c.root)
		if code := commands.Main(t.Context(), args, env); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", c.line, code, c.code, c.want, out.String())
		}
	}
}
