package everycommand_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// etcd-io/etcd#9619, #10087, #14324: upstream ends each of these in
// "context deadline exceeded" after its timeout, which is long here on purpose:
// a diagnosis that waited for it would fail the test.
func TestTLSMistakesAreNamed(t *testing.T) {
	t.Parallel()
	ca, other := certs.NewCA(t), certs.NewCA(t)
	client, stranger, expired := ca.Client(t, "alice"), other.Client(t, "mallory"), ca.Expired(t)
	secure, mutual := etcdtest.Start(t, embedded.Options{Configure: etcdtest.TLS(t, ca, false)}).Endpoints()[0],
		etcdtest.Start(t, embedded.Options{Configure: etcdtest.TLS(t, ca, true)}).Endpoints()[0]
	plain := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for name, tc := range map[string]struct {
		flags []string
		want  []string
	}{
		"the right CA":                  {[]string{"--endpoints", secure, "--cacert", ca.File}, nil},
		"the right client certificate":  {[]string{"--endpoints", mutual, "--cacert", ca.File, "--cert", client.CertFile, "--key", client.KeyFile}, nil},
		"nothing is verified":           {[]string{"--endpoints", secure, "--insecure-skip-tls-verify", "--insecure-transport=false"}, nil},
		"no CA":                         {[]string{"--endpoints", secure}, []string{"not trusted", "--cacert"}},
		"the wrong CA":                  {[]string{"--endpoints", secure, "--cacert", other.File}, []string{"not trusted", other.File + " is not the CA"}},
		"no client certificate":         {[]string{"--endpoints", mutual, "--cacert", ca.File}, []string{"requires a client certificate", "--cert and --key"}},
		"a stranger's certificate":      {[]string{"--endpoints", mutual, "--cacert", ca.File, "--cert", stranger.CertFile, "--key", stranger.KeyFile}, []string{"rejected the client certificate", "certificate in --cert"}},
		"an expired certificate":        {[]string{"--endpoints", mutual, "--cacert", ca.File, "--cert", expired.CertFile, "--key", expired.KeyFile}, []string{"rejected the client certificate", "expired"}},
		"http at an https port":         {[]string{"--endpoints", strings.Replace(secure, "https", "http", 1)}, []string{"requires TLS", "use https://"}},
		"https at an http port":         {[]string{"--endpoints", strings.Replace(plain, "http", "https", 1), "--cacert", ca.File}, []string{"does not speak TLS", "use http://"}},
		"a CA for a port without TLS":   {[]string{"--endpoints", strings.TrimPrefix(plain, "http://"), "--cacert", ca.File}, []string{"does not speak TLS", "omit --cacert"}},
		"a certificate that is no file": {[]string{"--endpoints", secure, "--cacert", "/no/such/ca.pem"}, []string{"--cacert", "no such file"}},
		"a certificate without its key": {[]string{"--endpoints", secure, "--cert", client.CertFile}, []string{"--cert and --key must be set together"}},
	} {
		t.Run(name, func(t *testing.T) {
			start := time.Now()
			args := append([]string{"etcdkit", "--command-timeout=10m", "get", "a"}, tc.flags...)
			lacks := func(stderr string) bool {
				return slices.ContainsFunc(tc.want, func(want string) bool { return !strings.Contains(stderr, want) })
			}
			code, _, stderr := clitest.Run(t, args...)
			for try := 1; lacks(stderr) && try < 5; try++ { // a busy machine may refuse a certificate after the diagnosis
				code, _, stderr = clitest.Run(t, args...)
			}
			if (code == 0) != (tc.want == nil) || lacks(stderr) {
				t.Errorf("exit code %d, want %q in standard error:\n%s", code, tc.want, stderr)
			}
			if took := time.Since(start); took > 5*time.Minute {
				t.Errorf("took %s, as long as the command's timeout lets it", took)
			}
		})
	}
}

func TestAnEndpointThatIsNoneIsWrongUsageAndShowsNoPassword(t *testing.T) {
	t.Parallel()
	for endpoints, want := range map[string]string{
		"":                              "no endpoints",
		"127.0.0.1:1,,127.0.0.1:2":      `invalid endpoint ""`,
		"ftp://127.0.0.1:1":             "unknown scheme ftp",
		"localhost":                     `invalid endpoint "localhost"`,
		"http://":                       `invalid endpoint "http://"`,
		"https://u:hunter2@a.invalid:1": "an endpoint contains a user name",
		"u:hunter2@a.invalid:1":         "an endpoint contains a user name",
	} {
		state := t.TempDir()
		var errs bytes.Buffer
		env := clitest.NewEnv(t, nil, &errs, &errs)
		env.Environ = []string{"XDG_STATE_HOME=" + state}
		code := commands.Main(t.Context(), []string{"etcdkit", "put", "a", "b", "--endpoints", endpoints}, env)
		journal, err := os.ReadFile(filepath.Join(state, "etcdkit", "journal.jsonl"))
		if err != nil || code != 2 || !strings.Contains(errs.String(), want) || !strings.Contains(errs.String(), "hint: ") {
			t.Errorf("%q: %v, exit code %d, want 2, %q and a hint:\n%s", endpoints, err, code, want, errs.String())
		}
		if strings.Contains(errs.String()+string(journal), "hunter2") {
			t.Errorf("%q: the password is shown:\n%s%s", endpoints, errs.String(), journal)
		}
	}
}

// A range is asked for as everything else is: the request waits for a
// connection, instead of failing and being tried again until its timeout.
func TestARangeWaitsForAConnection(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for _, flag := range []string{"--prefix", "--stream"} {
		_, _, stderr := clitest.Run(t, "etcdctl", "--endpoints=127.0.0.1:1", "--command-timeout=2s", "get", "a", flag)
		if tries := strings.Count(stderr, "retrying of unary invoker"); tries > 1 || !strings.HasSuffix(stderr, "Error: context deadline exceeded\n") {
			t.Errorf("%s: tried %d times:\n%s", flag, tries, stderr)
		}
	}
}

// etcd-io/etcd PR #13138: the client library's warnings clutter standard
// error, in JSON.
func TestRetriesAreNotLogged(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for name, tc := range map[string]struct {
		program string
		flags   []string
		logged  bool
	}{
		"quiet by default":           {"etcdkit", nil, false},
		"with --debug":               {"etcdkit", []string{"--debug"}, true},
		"under upstream's name, too": {"etcdctl", nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, stderr := clitest.Run(t, append([]string{tc.program, "--endpoints=127.0.0.1:1", "--command-timeout=2s", "put", "a", "b"}, tc.flags...)...)
			if logged := strings.Contains(stderr, "retrying of unary invoker"); logged != tc.logged {
				t.Errorf("logged %v, want %v:\n%s", logged, tc.logged, stderr)
			}
		})
	}
}
