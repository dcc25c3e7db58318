package packaging_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// With timers on several nodes, each backup prunes the previous one of the same hour.
func TestLongABackupIsVerifiedWhileAnotherNodePrunes(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for moment, request := range map[string]string{"before the download": ".db", "before the record": "-ok-decoded.json"} {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			r := newPolicyRig(t)
			r.apply(t, readPolicy(t))
			run := func(line string) {
				if out, err := r.run(t, line); err != nil {
					t.Errorf("%s: %v\n%s", line, err, out)
				}
			}
			save := func() { run("snapshot save s3://backups/etcd/ --keep-last 1") }
			target, err := url.Parse(r.url)
			fail(t, err)
			saveOnce := sync.OnceFunc(save)
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if req.Method != http.MethodHead && strings.HasSuffix(req.URL.Path, request) {
					saveOnce()
				}
				httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, req)
			}))
			defer proxy.Close()
			save()
			run("snapshot verify s3://backups/etcd/ --latest --s3-endpoint " + proxy.URL)
			run("snapshot age s3://backups/etcd/ --verified-max 1h")
		})
	}
}

// The kubelet gives the folder of a ConfigMap the mode 0777, and mounts it read-only.
func TestAConfigMapCausesNoWarning(t *testing.T) {
	t.Parallel()
	if out, err := runScript(t, t.TempDir(), nil, "unshare -rm mount --bind -o ro . ."); err != nil {
		need.Granted(t, need.Mounts, errors.New(out))
	}
	for setup, warnings := range map[string]int{
		"ln -s . v/..data; mount --bind -o ro v v": 0,
		"ln -s . v/..data":                         1,
		"mount --bind -o ro v v":                   1, // as in the sandbox of systemd
	} {
		out, err := runScript(t, t.TempDir(), nil, `umask 022; mkdir -m 777 v; echo {} >v/config.yaml
unshare -rm sh -ec '`+setup+`; etcdkit config validate --config v/config.yaml'`)
		if err != nil || strings.Count(out, "other users") != warnings {
			t.Errorf("%s: %v\n%s", setup, err, out)
		}
	}
}

func TestTheConfigMapIsValid(t *testing.T) {
	t.Parallel()
	if out, err := runScript(t, t.TempDir(), nil, `etcdkit config validate --config "$SOURCE/packaging/kubernetes/base/config.yaml"`); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
