package commands_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// putSecret writes a Secret with a label and a value that both depend on app.
func (s *session) putSecret(name, app string) {
	s.put("/registry/secrets/default/"+name, fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":%q,"labels":{"app":%q},`+
		`"annotations":{"%[2]s":"MARKER"}},"stringData":{"password":"MARKER-%[2]s"}}`, name, app))
}

func TestKubeGetWatches(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.putSecret("a", "web") // revision 2
	s.putSecret("b", "db")
	s.putSecret("b", "web")
	s.putSecret("b", "web")
	s.putSecret("a", "db")
	s.want(0, "1\n", "del", "/registry/secrets/default/b", "--yes")
	s.putSecret("last", "web")
	for args, want := range map[string]string{
		"-w -l app=web --output-watch-events":                 `^EVENT NAME TYPE DATA AGE\nADDED a .*\nADDED b .*\nMODIFIED b .*\nDELETED a .*\nDELETED b .*\nADDED last .*\n$`,
		"--watch-only -w name":                                `^(secret/b\n){3}secret/a\nsecret/b\nsecret/last\n$`,
		"-w -o yaml --output-watch-events":                    `type: DELETED\n---\nobject:\n`,
		"-o json -w":                                          `\n}\n{\n "apiVersion"`,
		"-w -o jsonpath={.metadata.name}":                     `^abbbablast$`,
		"last -w --ignore-not-found -o name":                  `^secret/last\n$`,
		"-w -o custom-columns=N:.metadata.name,D:.stringData": `^N D\na `,
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		var out lockedBuffer
		go func() {
			defer signalled(syscall.SIGINT)(cancel)
			for end := time.Now().Add(time.Minute); !strings.Contains(out.String(), "last") && time.Now().Before(end); {
				if sleep.For(ctx, 5*time.Millisecond) != nil {
					return
				}
			}
		}()
		got := s.runIn(ctx, &out, strings.Fields("kube get --rev 2 --etcd-prefix /registry secrets "+args)...)
		if got.code != 130 || !regexp.MustCompile(want).MatchString(squeeze(got.out)) || strings.Contains(got.out+got.err, "MARKER") || strings.Contains(got.err, "error") {
			t.Errorf("%s: got %+v, want %q", args, got, want)
		}
	}
}
