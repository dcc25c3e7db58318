package everycommand_test

import (
	"context"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

func TestTheRequestsOfGet(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	etcdtest.Fill(t, s.Client, "k", 1000, 10)
	for line, want := range map[string]string{
		"etcdctl get --prefix k":                 "Range",
		"etcdctl get --prefix k --consistency s": "Range",
		"etcdctl get --prefix k --stream":        "RangeStream",
		"etcdkit get --prefix k --limit 16":      "Range",
		"etcdkit get --prefix k --limit 500":     "Range Range",
		"etcdkit get --prefix k":                 "Range RangeStream",
		"etcdkit get --prefix x --stream":        "Range RangeStream",
	} {
		var requests clitest.LockedBuffer
		proxy := faultproxy.StartGRPC(t, s.Endpoint, faultproxy.GRPCHooks{Before: func(_ context.Context, call faultproxy.Call) error {
			_, err := fmt.Fprint(&requests, " ", path.Base(call.Method))
			return err
		}})
		code, _, errs := clitest.Run(t, append(strings.Fields(line), "--endpoints", proxy)...)
		if got := strings.TrimSpace(requests.String()); code != 0 || got != want {
			t.Errorf("%s: exit code %d, requests %q, want %q\n%s", line, code, got, want, errs)
		}
	}
}

// stoppedReader takes no output until resume is closed. Then each write fails with err, if that is set.
type stoppedReader struct {
	resume chan struct{}
	err    error
	text   clitest.LockedBuffer
}

func (r *stoppedReader) Write(p []byte) (int, error) {
	<-r.resume
	if r.err != nil {
		return 0, r.err
	}
	return r.text.Write(p)
}

func TestARangeIsReadAheadOfASlowReader(t *testing.T) {
	t.Parallel()
	const objects, registry = 3000, " --etcd-prefix /registry"
	s, empty := clitest.NewSession(t), filepath.Join(t.TempDir(), "empty.db")
	wantOutcome(t, s.Run("snapshot", "save", empty), 0)
	value := strings.Replace(clitest.ConfigMap, `"b"`, `"`+strings.Repeat("b", 1000)+`"`, 1)
	etcdtest.PutEach(t, s.Client, objects, value, func(i int) string { return fmt.Sprintf("/registry/configmaps/shop/app%04d", i) })
	var all sync.WaitGroup // they mostly wait
	for _, tc := range []struct {
		line      string
		compacts  bool  // when most objects are read
		interrupt bool  // in place of reading the output
		writeErr  error // of standard output
		code      int
		ending    string // of standard output and standard error together
	}{
		{line: "get --prefix /registry/ --print-value-only", ending: value + "\n"},
		{line: "kube get configmaps -A -o yaml" + registry},
		{line: "kube describe configmaps -n shop" + registry},
		{line: "kube diff " + empty + " live" + registry, code: 3, ending: "app2999\netcdkit: "},
		{line: "db diff " + empty + " live", code: 3},
		{line: "get --prefix /registry/", compacts: true, code: 1, ending: value + "\netcdkit: error: etcdserver: mvcc: required revision has been compacted"},
		{line: "get --prefix /registry/", compacts: true, writeErr: syscall.ENOSPC, code: 1, ending: "no space left"},
		{line: "get --prefix /registry/", writeErr: syscall.EPIPE, code: 141},
		{line: "get --prefix /registry/", interrupt: true, code: 130},
	} {
		all.Go(func() {
			var sent atomic.Int64
			isMostRead := func(context.Context) bool { return sent.Load() > int64(objects*len(value)*2/3) }
			proxy := faultproxy.StartGRPC(t, s.Endpoint, faultproxy.GRPCHooks{
				Answered: func(bytes int) { sent.Add(int64(bytes)) },
				Before: func(ctx context.Context, call faultproxy.Call) error {
					switch {
					case path.Base(call.Method) == "RangeStream": // gRPC would take it into its own buffer
						return status.Error(codes.Unimplemented, "an older server")
					case tc.compacts && isMostRead(ctx):
						return rpctypes.ErrGRPCCompacted
					}
					return nil
				},
			})
			reader := &stoppedReader{resume: make(chan struct{}), err: tc.writeErr}
			resume := sync.OnceFunc(func() { close(reader.resume) })
			defer resume()
			args := strings.Fields("etcdkit " + tc.line + " --endpoints " + proxy)
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			var messages io.Writer = reader
			if tc.interrupt || tc.writeErr != nil {
				messages = &reader.text
			}
			env, ended := clitest.NewEnv(t, args, reader, messages), make(chan int, 1)
			go func() { ended <- commands.Main(ctx, args, env) }()
			etcdtest.Until(t, tc.line+" has read ahead", isMostRead)
			if tc.interrupt {
				clitest.Signalled(syscall.SIGINT)(cancel)
			} else {
				resume()
			}
			code, text := <-ended, reader.text.String()
			if end := text[max(0, len(text)-2*len(value)):]; code != tc.code || !strings.Contains(end, tc.ending) {
				t.Errorf("%+v: exit code %d, and the output ends with\n%s", tc, code, end)
			}
		})
	}
	all.Wait()
}

func TestAMirrorNeedsOnlyThePermissionToWriteAtItsDestination(t *testing.T) {
	t.Parallel()
	from, to := clitest.NewSession(t), clitest.NewSession(t)
	etcdtest.Fill(t, from.Client, "/app/", 20, 10)
	etcdtest.EnableAuth(t, to.Client, "pw", etcdtest.User{Name: "copier", Password: "pw", Prefix: "/other/"})
	to.Client = etcdtest.ClientOf(t, clientv3.Config{Endpoints: []string{to.Endpoint}, Username: "root", Password: "pw"})
	grant := func(permission string) {
		wantOutcome(t, to.Run("role", "grant-permission", "role-copier", permission, "/app/", "--prefix", "--user", "root:pw"), 0)
	}
	const login = "--dest-user=copier:pw"
	next := "--endpoints=" + to.Endpoint + " --user=copier user get copier"
	grant("read")
	wantOutcome(t, mirrorOnce(from, to, login), 1, "destination: etcdserver: permission denied", next)
	grant("write")
	wantOutcome(t, mirrorOnce(from, to, login, "--delete-extra"), 1, "destination: etcdserver: permission denied", next)
	if got := mirrorOnce(from, to, login); to.Count(t.Context(), "/app/") != 20 || !strings.Contains(got.Err, "it was not checked which keys are overwritten") {
		t.Errorf("exit code %d\n%s", got.Code, got.Err)
	}
}
