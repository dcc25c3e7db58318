package kube_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestKubeDecode(t *testing.T) {
	t.Parallel()
	secret := "k8s\x00\n\x0c\n\x02v1\x12\x06Secret\x12\x14\n\x03\n\x01n\x12\x0d\n\x01p\x12\x08MARKER!!"
	widget := `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"}}`
	sealed := "k8s:enc:aescbc:v1:key1:" + strings.Repeat("x", 32)
	kv := func(key, value string) string {
		encode := base64.StdEncoding.EncodeToString
		return `{"key":"` + encode([]byte(key)) + `","value":"` + encode([]byte(value)) + `"}`
	}
	many := `{"kind":"W","apiVersion":"a.b/v1","a":[` + strings.Repeat("0,", 50_000) + "1]}"
	for name, tc := range map[string]struct {
		input string
		args  []string
		code  int
		out   string
		err   string
	}{
		"a value":          {secret, nil, 0, "data:\n  p: <8 bytes>\nkind: Secret\nmetadata:\n  generation: <masked>\n  name: \"n\"\n", ""},
		"with a new line":  {secret + "\n", nil, 0, "p: <8 bytes>", ""},
		"as JSON":          {secret, []string{"-o", "json"}, 0, "{\n    \"kind\": \"Secret\",\n    \"apiVersion\": \"v1\",\n", ""},
		"with its secrets": {secret, []string{"-w", "json", "--show-secrets"}, 0, `"p": "TUFSS0VSISE="`, ""},
		"a response": {
			`{"header":{},"kvs":[` + kv("/a", secret) + "," + kv("/b", widget) + `],"count":2}`,
			[]string{"-w", "json"},
			0, "\"items\": [\n        {\n            \"kind\": \"Secret\"", "",
		},
		"one of two is encrypted": {
			`{"kvs":[` + kv("/a", sealed) + "," + kv("/b", widget) + `]}`,
			nil, 4, "kind: Widget", "decode /a: encrypted by aescbc with key key1",
		},
		"a Secret without a kind": {
			`{"kvs":[` + kv("/registry/secrets/a/b", "k8s\x00\n\x04\n\x02v1\x12\x08\x12\x06MARKER") + `]}`,
			nil, 4, "", "does not belong to its key",
		},
		"encrypted":    {sealed, nil, 4, "", "decode standard input: encrypted by aescbc with key key1"},
		"no object":    {"MARKER", nil, 4, "", "not a Kubernetes object"},
		"other JSON":   {`{"header":{"revision":3}}`, nil, 4, "", "not a Kubernetes object"},
		"odd text":     {`{"kind":"W","apiVersion":"a.b/v1","a":"\u00ad\u007f"}`, nil, 0, "a: \"\u00ad\\x7F\"\n", ""},
		"a long name":  {`{"kind":"W","apiVersion":"a.b/v1","` + strings.Repeat("k", 1100) + `":1}`, nil, 0, "? " + strings.Repeat("k", 1100) + "\n: 1\n", ""},
		"many values":  {many, nil, 2, "", "add -o json"},
		"many as JSON": {many, []string{"-o", "json"}, 0, "        1\n    ]", ""},
		"wrong format": {secret, []string{"-o", "table"}, 2, "", "table"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, out, errs := clitest.KubeRun(t, tc.input, append([]string{"decode"}, tc.args...)...)
			if code != tc.code || !strings.Contains(out, tc.out) || !strings.Contains(errs, tc.err) || strings.Contains(out+errs, "MARKER") {
				t.Errorf("exit code %d, want %d, with %q and %q;\n%s\n%s", code, tc.code, tc.out, tc.err, out, errs)
			}
		})
	}
}
