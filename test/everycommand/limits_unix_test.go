//go:build unix

package everycommand_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
)

// endless is standard input without an end or a line break. It stops a command that has no limit.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	e.read += len(p)
	if e.read > 64<<20 {
		return 0, os.ErrDeadlineExceeded
	}
	for i := range p {
		p[i] = 'a'
	}
	return len(p), nil
}

func TestEveryInputHasALimit(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	huge := filepath.Join(dir, "huge")
	if err := os.WriteFile(huge, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(huge, 2<<30); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"put a":                                 "standard input is too large",
		"txn":                                   "standard input is too large",
		"watch -i":                              "a line has more than",
		"get a --user u --password-file -":      "standard input is too large",
		"user add u --new-user-password-file -": "standard input is too large",
		"user add u --new-user-password-file HUGE":      "is larger than",
		"get a --user u --password-file HUGE":           "is larger than",
		"get a --cacert HUGE":                           "is larger than",
		"get a --config HUGE":                           "is larger than",
		"kube decode /dev/zero":                         "is larger than 100 MiB",
		"kube decode HUGE":                              "is larger than",
		"secrets scan --encryption-config HUGE":         "is larger than",
		"disk check DIR --compare HUGE":                 "is larger than",
		"snapshot save DIR/ --encrypt-to HUGE":          "is larger than",
		"snapshot save DIR/ --sign-with HUGE":           "is larger than",
		"snapshot list DIR/ --trust HUGE":               "is larger than",
		"snapshot verify DIR/ --identity HUGE":          "is larger than",
		"snapshot list s3://b/ --s3-endpoint " + noHost: "read credentials",
	} {
		var stderr strings.Builder
		env := clitest.NewEnv(t, nil, &stderr, &stderr)
		env.In = &endless{}
		env.Environ = append(clitest.Patient(), "HOME="+dir, "ETCDKIT_ENDPOINTS="+s.Endpoint, "AWS_EC2_METADATA_DISABLED=true", "AWS_SHARED_CREDENTIALS_FILE="+huge)
		args := strings.Fields(strings.NewReplacer("HUGE", huge, "DIR", dir).Replace("etcdkit " + line))
		if code := commands.Main(t.Context(), args, env); code == 0 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d, %.300q; want %q", line, code, stderr.String(), want)
		}
	}
}

const noHost = "http://127.0.0.1:1"
