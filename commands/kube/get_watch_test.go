package kube_test

import (
	"context"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestKubeGetWatches(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.PutSecret("a", "web") // revision 2
	s.PutSecret("b", "db")
	s.PutSecret("b", "web")
	s.PutSecret("b", "web")
	s.PutSecret("a", "db")
	s.Want(0, "1\n", "del", "/registry/secrets/default/b", "--yes")
	s.PutSecret("last", "web")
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
		var out clitest.LockedBuffer
		go func() {
			defer clitest.Signalled(syscall.SIGINT)(cancel)
			for end := time.Now().Add(time.Minute); !strings.Contains(out.String(), "last") && time.Now().Before(end); {
				if sleep.For(ctx, 5*time.Millisecond) != nil {
					return
				}
			}
		}()
		got := s.RunIn(ctx, &out, strings.Fields("kube get --rev 2 --etcd-prefix /registry secrets "+args)...)
		if got.Code != 130 || !regexp.MustCompile(want).MatchString(squeeze(got.Out)) || strings.Contains(got.Out+got.Err, "MARKER") || strings.Contains(got.Err, "error") {
			t.Errorf("%s: got %+v, want %q", args, got, want)
		}
	}
}
