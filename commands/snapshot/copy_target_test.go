package snapshot_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// No request can leave this machine: a target at AWS has a profile without credentials, and a proxy that forwards nothing.
func TestACopySaysThatItsTargetIsAWS(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t, s3test.Options{})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a request was sent: %s %s", r.Method, r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	profiles := filepath.Join(t.TempDir(), "config")
	text := "[profile empty]\nregion = us-east-1\n[profile local]\nendpoint_url = " + server.URL + "\n"
	if err := os.WriteFile(profiles, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	bucket, content := server.Bucket(t), zipped(t, snapshottest.Kubernetes(), false)
	must(server.Client(t).PutObject(t.Context(), bucket, "snap.zip", bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{}))(t)
	expand := strings.NewReplacer("BUCKET", "s3://"+bucket, "URL", server.URL, "DIR", t.TempDir(), "SEALED", "--to-s3-proxy "+proxy.URL+" --to-s3-profile").Replace
	for _, step := range []struct {
		line  string
		code  int
		warns bool
	}{
		{"BUCKET/snap.zip BUCKET/a/ --s3-endpoint URL SEALED empty", 2, true},
		{"BUCKET/snap.zip BUCKET/a/ --s3-endpoint URL --to-s3-endpoint URL --allow-clear-text", 0, false},
		{"BUCKET/a/ BUCKET/b/ --s3-endpoint URL SEALED empty", 2, true},
		{"BUCKET/a/ BUCKET/b/ --s3-endpoint URL --to-s3-endpoint URL --allow-clear-text", 0, false},
		{"BUCKET/a/ BUCKET/b/ --s3-endpoint URL SEALED local", 2, false},
		{"BUCKET/a/ DIR/ --s3-endpoint URL", 0, false},
		{"DIR/ BUCKET/b/ SEALED empty", 2, false},
	} {
		cmd := clitest.Program(t, "etcdkit", "", "snapshot copy "+expand(step.line))
		cmd.Env = append(append(cmd.Env, server.Environ()...), "AWS_CONFIG_FILE="+profiles, "AWS_EC2_METADATA_DISABLED=true")
		out, _ := cmd.CombinedOutput()
		warns := strings.Contains(string(out), "is at AWS") && strings.Contains(string(out), "add --to-s3-endpoint "+server.URL)
		if cmd.ProcessState.ExitCode() != step.code || warns != step.warns {
			t.Errorf("%s: %s, want %d and warning %t\n%s", step.line, cmd.ProcessState, step.code, step.warns, out)
		}
	}
}
