package everycommand_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The tests that name a report replay it; docs/reference/differences.md has what became of
// each.

// etcd-io/etcd#13709
func TestHexJSONIsJSON(t *testing.T) {
	s := clitest.NewSession(t)
	s.Put("a", "1")
	for _, args := range [][]string{{"get", "a"}, {"put", "a", "2", "--prev-kv"}, {"lease", "grant", "60"}, {"lease", "list"}, {"del", "a"}} {
		got := s.Run(append(args, "--hex", "-w", "json")...)
		if !json.Valid([]byte(got.Out)) {
			t.Errorf("%q: no JSON: %s", args, got.Out)
		}
	}
}

// etcd-io/etcd#20118, #14640
func TestAFlagBeatsItsVariable(t *testing.T) {
	s := clitest.NewSession(t)
	s.Environ = []string{"ETCDCTL_ENDPOINTS=127.0.0.1:1", "ETCDCTL_WRITE_OUT=json", "ETCDCTL_API=3", "ETCDCTL_NO_SUCH=1"}
	s.Put("a", "1")
	got := s.Run("get", "a", "--endpoints", s.Endpoint, "-w", "simple")
	if want := (clitest.Outcome{Out: "a\n1\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// etcd-io/etcd#6234, #10102
func TestRawIsByteExact(t *testing.T) {
	s := clitest.NewSession(t)
	var all []byte
	for i := range 1000 {
		all = append(all, byte(i))
	}
	s.Stdin = bytes.NewReader(all)
	s.Want(0, "OK\n", "put", "bytes")
	s.Want(0, string(all), "get", "bytes", "--raw")
	s.Want(0, "bytes\x00"+string(all)+"\x00", "get", "bytes", "--null")
}

// etcd-io/etcd#5611
func TestKeysOnlyPrintsAKeyALine(t *testing.T) {
	s := clitest.NewSession(t)
	s.Put("a", "1")
	s.Put("b", "2")
	s.Want(0, "a\nb\n", "get", "", "--prefix", "--keys-only")
}

// etcd-io/etcd#12591, #6480
func TestTextBesideBase64(t *testing.T) {
	s := clitest.NewSession(t)
	s.Put("a", "é")
	s.Put("b", "\xff")
	got := s.Run("get", "", "--prefix", "-w", "json", "--text")
	var doc struct {
		Kvs []map[string]any `json:"kvs"`
	}
	if err := json.Unmarshal([]byte(got.Out), &doc); err != nil {
		t.Fatal(err)
	}
	_, binary := doc.Kvs[1]["value_text"]
	if doc.Kvs[0]["value_text"] != "é" || doc.Kvs[1]["key_text"] != "b" || binary {
		t.Errorf("got %s", got.Out)
	}
	const odd = "x\x7f\u0085y" // YAML does not allow the first one, and takes the second one for a line break
	s.Put("c", odd)
	got = s.Run("get", "c", "-w", "yaml", "--text")
	if err := yaml.Unmarshal([]byte(got.Out), &doc); err != nil || doc.Kvs[0]["value_text"] != odd {
		t.Errorf("%v: got %s", err, got.Out)
	}
}

// etcd-io/etcd#10169
func TestTxnValuesHoldNewlines(t *testing.T) {
	s := clitest.NewSession(t)
	s.Stdin = strings.NewReader("mod(\"a\") = \"0\"\n\nput a \"one\n\ntwo\"\n\n\n")
	s.Want(0, "SUCCESS\n\nOK\n", "txn")
	s.Want(0, "one\n\ntwo", "get", "a", "--raw")
	s.Stdin = strings.NewReader("val(\"a\") = \"one\n\ntwo\"\n\nget a --print-value-only\n\n\n")
	s.Want(0, "SUCCESS\n\na\none\n\ntwo\n", "txn")
}

// etcd-io/etcd#10169, too: what no shell can spoil.
func TestATxnMayBeJSON(t *testing.T) {
	s := clitest.NewSession(t)
	txn := func(code int, out, text string) {
		t.Helper()
		s.Stdin = strings.NewReader(text)
		s.Want(code, out, "txn")
	}
	txn(0, "SUCCESS\n\nOK\n", `{"compare": [{"target": "MOD", "key": "YQ==", "modRevision": "0"}],
		"success": [{"requestPut": {"key": "YQ==", "value": "b25lCnR3bw=="}}], "failure": [{"requestRange": {"key": "YQ=="}}]}`)
	s.Want(0, "one\ntwo", "get", "a", "--raw")
	txn(0, "FAILURE\n\na\none\ntwo\n", `{"compare": [{"target": "VALUE", "key": "YQ==", "result": "NOT_EQUAL", "value": "b25lCnR3bw=="}],
		"failure": [{"request_range": {"key": "YQ==", "range_end": "Yg=="}}]}`)
	txn(0, "SUCCESS\n\n1\n", `{"success": [{"requestDeleteRange": {"key": "YQ=="}}]}`)
	for name, text := range map[string]string{
		"cut": `{"compare": [`, "an unknown field": `{"then": []}`, "not base64": `{"success": [{"requestPut": {"key": "?"}}]}`,
		"nothing to compare with": `{"compare": [{"key": "YQ=="}]}`, "another target": `{"compare": [{"key": "YQ==", "target": "LEASE", "version": "1"}]}`,
		"a list that is none": `{"success": [{}]}`,
	} {
		s.Stdin = strings.NewReader(text)
		if got := s.Run("txn"); got.Code != 2 || got.Out != "" {
			t.Errorf("%s: %+v, want exit code 2", name, got)
		}
	}
	s.Stdin = strings.NewReader(`{"success": [{"requestDeleteRange": {"key": "AA==", "rangeEnd": "AA=="}}]}`)
	if got := s.Run("txn"); got.Code != 5 {
		t.Errorf("deleting all there is: %+v, want a refusal", got)
	}
}

// etcd-io/etcd#19261
func TestAnUnknownLeaseIsAnError(t *testing.T) {
	s := clitest.NewSession(t)
	for _, args := range [][]string{{"lease", "timetolive", "123"}, {"lease", "keep-alive", "123"}, {"lease", "keep-alive", "123", "--once"}, {"lease", "revoke", "123"}} {
		if got := s.Run(args...); got.Code != 1 || got.Out != "" || got.Err == "" {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

// etcd-io/etcd#6405
func TestAPasswordStaysOutOfTheProcessList(t *testing.T) {
	s := clitest.NewSession(t)
	etcdtest.EnableAuth(t, s.Client, "secret")
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Want(0, "OK\n", "put", "a", "1", "--user", "root", "--password-file", file)
	s.Stdin = strings.NewReader("secret\nvalue\n")
	s.Want(0, "OK\n", "put", "a", "--user", "root", "--password-file", "-")
	s.Stdin = nil
	s.Want(0, "value\n", "get", "a", "--raw", "--user", "root", "--password-file", descriptor(t, "secret\n"))
	if got := s.Run("get", "a", "--user", "root", "--password-file", "-"); got.Code != 2 {
		t.Errorf("nothing on standard input: %+v", got)
	}
	for _, args := range [][]string{{"--user", "root:hidden", "--debug"}, {"--user", "root", "--password", "hidden", "--debug"}} {
		got := s.Run(append([]string{"put", "a", "1"}, args...)...)
		if got.Code == 0 || strings.Contains(got.Out+got.Err, "hidden") {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

// descriptor is a file descriptor that text can be read from, as a file's name.
func descriptor(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	if _, err := w.WriteString(text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

// afadesigns/zshellcheck#731
func TestARangeThatIsAllIsNotDeletedUnasked(t *testing.T) {
	s := clitest.NewSession(t)
	kube := []string{"/registry/namespaces/default", "/registry/pods/default/a", "/registry/secrets/default/b"}
	for _, key := range append(kube, "app/a", "app/b") {
		s.Put(key, "1")
	}
	txn := "\ndel /registry/pods/ --prefix\n\n\n"
	for name, tc := range map[string]struct {
		args  []string
		stdin string
	}{
		"an empty prefix":           {[]string{"del", "", "--prefix"}, ""},
		"from the empty key":        {[]string{"del", "", "--from-key"}, ""},
		"from below every key":      {[]string{"del", "!", "--from-key"}, ""},
		"a range around every key":  {[]string{"del", "!", "z"}, ""},
		"Kubernetes' prefix":        {[]string{"del", "/registry", "--prefix"}, ""},
		"a part of it":              {[]string{"del", "/registry/pods/", "--prefix"}, ""},
		"a range around it":         {[]string{"del", "/a", "b"}, ""},
		"one object":                {[]string{"del", kube[1]}, ""},
		"a new object":              {[]string{"put", "/registry/pods/default/new", "x"}, ""},
		"an object from a pipe":     {[]string{"put", kube[1]}, "x"},
		"a transaction from a pipe": {[]string{"txn"}, txn},
	} {
		s.Stdin = strings.NewReader(tc.stdin)
		if got := s.Run(tc.args...); got.Code != 5 || got.Out != "" || !strings.Contains(got.Err, "--yes") {
			t.Errorf("%s: %+v", name, got)
		}
	}
	s.Stdin = nil
	s.Want(0, "2\n", "del", "app/", "--prefix")
	s.Want(0, "1\n", "del", kube[1], "--yes")
	s.Want(0, "2\n", "del", "", "--prefix", "--yes")
	s.Put("app/a", "1")
	s.Put("app/b", "1")
	for _, args := range [][]string{{"del", "!", "--from-key"}, {"del", "app/", "--prefix"}} {
		if got := s.Run(args...); got.Code != 5 || !strings.Contains(got.Err, "the whole keyspace") {
			t.Errorf("%q, which is every key there is: %+v", args, got)
		}
	}
	s.Want(0, "1\n", "del", "app/a")
}

// etcd-io/etcd#12342, #14037, #14809, #7719; make bench has the sizes.
func TestALargeRangeIsShownInEveryFormat(t *testing.T) {
	s := clitest.NewSession(t)
	etcdtest.Fill(t, s.Client, "k", 3000, 100)
	resp, err := s.Client.Get(t.Context(), "k", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		t.Fatal(err)
	}
	var keys strings.Builder
	for _, kv := range resp.Kvs {
		keys.WriteString(string(kv.Key) + "\n")
	}
	s.Want(0, keys.String(), "get", "k", "--prefix", "--keys-only")
	s.Want(0, keys.String(), "get", "k", "--prefix", "--keys-only", "--stream")
	got := s.Run("get", "k", "--prefix", "-w", "json")
	var doc struct {
		Kvs   []struct{ Key, Value []byte }
		Count int
	}
	if err := json.Unmarshal([]byte(got.Out), &doc); err != nil || len(doc.Kvs) != 3000 || doc.Count != 3000 {
		t.Errorf("%d keys, count %d, %v", len(doc.Kvs), doc.Count, err)
	}
}

// etcd-io/etcd PR #10117
func TestALockIsReleased(t *testing.T) {
	s := clitest.NewSession(t)
	for name, tc := range map[string]struct {
		args []string
		end  func(cancel context.CancelCauseFunc)
		code int
	}{
		"on a signal":                  {[]string{"lock", "l"}, clitest.Signalled(syscall.SIGTERM), 143},
		"on a dropped terminal":        {[]string{"lock", "l"}, clitest.Signalled(syscall.SIGHUP), 129},
		"when the session is lost":     {[]string{"lock", "l"}, s.RevokeAll, 1},
		"with its command on a signal": {[]string{"lock", "l", "--", "sleep", "600"}, clitest.Signalled(syscall.SIGTERM), 143},
		"with its command, lost":       {[]string{"lock", "l", "--", "sleep", "600"}, s.RevokeAll, 1},
		"and leadership on a signal":   {[]string{"elect", "l", "me"}, clitest.Signalled(syscall.SIGINT), 130},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			done := make(chan clitest.Outcome, 1)
			go func() { done <- s.RunIn(ctx, &clitest.LockedBuffer{}, tc.args...) }()
			etcdtest.Until(t, "the lock is held", func(ctx context.Context) bool { return s.Count(ctx, "l/") == 1 })
			select {
			case got := <-done:
				t.Fatalf("ended by itself, though EOF on standard input is ignored: %+v", got)
			default:
			}
			tc.end(cancel)
			if got := <-done; got.Code != tc.code {
				t.Errorf("exit %d, want %d: %s", got.Code, tc.code, got.Err)
			}
			if n := s.Count(t.Context(), "l/"); n != 0 {
				t.Errorf("%d keys of the lock are left", n)
			}
		})
	}
	s.Want(7, "", "lock", "l", "--", "sh", "-c", "exit 7")
}

func TestAFormatThatACommandLacksIsRefusedFirst(t *testing.T) {
	s := clitest.NewSession(t)
	if got := s.Run("put", "a", "1", "-w", "nonsense"); got.Code != 2 || s.Count(t.Context(), "a") != 0 {
		t.Errorf("%+v", got)
	}
}

func TestWatchWritesOneJSONDocumentALine(t *testing.T) {
	s := clitest.NewSession(t)
	s.Put("a", "1")
	s.Put("a", "2")
	ctx, cancel := context.WithCancelCause(t.Context())
	done := make(chan clitest.Outcome, 1)
	var out clitest.LockedBuffer
	go func() { done <- s.RunIn(ctx, &out, "watch", "a", "--rev", "1", "-w", "json", "--progress-notify") }()
	etcdtest.Until(t, "events were shown", func(context.Context) bool { return strings.Contains(out.String(), "\n") })
	clitest.Signalled(syscall.SIGINT)(cancel)
	got := <-done
	lines := slices.Collect(strings.Lines(got.Out))
	for _, line := range lines {
		if !json.Valid([]byte(line)) {
			t.Errorf("no JSON: %s", line)
		}
	}
	if got.Code != 130 || len(lines) == 0 {
		t.Errorf("%+v", got)
	}
}
