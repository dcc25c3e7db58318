package store_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func clearCredentials(t *testing.T) {
	t.Helper()
	for _, variable := range os.Environ() { // a machine or pod of AWS has more than the keys
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", none)
	t.Setenv("AWS_CONFIG_FILE", none)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:1")
}

func setCredentials(t *testing.T) {
	t.Helper()
	clearCredentials(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "test-key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test-secret")
}

// startS3 starts a server whose account is in the environment.
func startS3(t *testing.T) *s3test.Server {
	t.Helper()
	s := s3test.Start(t, s3test.Options{})
	s.Setenv(t)
	return s
}

func bucketURL(t *testing.T, s *s3test.Server) string {
	t.Helper()
	return "s3://" + s.Bucket(t) + "/"
}

// openS3 opens a repository in a new bucket.
func openS3(t *testing.T, s *s3test.Server, prefix string) store.Store {
	t.Helper()
	return open(t, bucketURL(t, s)+prefix, store.Options{Endpoint: s.URL})
}
