package snapshot_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// The selected cluster is asked for its ID. ETCDKIT_CONTEXT protects like --context, but never makes "delete latest" choose among
// clusters.
func TestDeletingStaysInTheSelectedCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	prod := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	lab := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	dead := lineChecker(t, dir, "127.0.0.1:1")
	for range 2 {
		prod(0, "put a 1", "")
		prod(0, "snapshot save DIR/", "")
	}
	lab(5, "snapshot prune DIR/ --keep-last 1", "other clusters")
	lab(5, "snapshot delete DIR/latest --yes --force", "other clusters")
	dead(5, "snapshot prune DIR/ --keep-last 1", "is unknown, and the backups are from")
	dead(5, "snapshot delete DIR/latest --yes --force", "is unknown, and the backups are from")
	for range 2 {
		lab(0, "put a 1", "")
		lab(0, "snapshot save DIR/", "")
	}
	dead(5, "snapshot prune DIR/ --keep-last 1", "is unknown")
	lab(0, "snapshot prune DIR/ --keep-last 1", "deleted")
	lab(0, "snapshot delete DIR/ latest --yes --force", "deleted")
	if left, _ := filepath.Glob(dir + "/*/*.db"); len(left) != 2 {
		t.Errorf("left: %q, want both backups of the other cluster", left)
	}
	prod(0, "snapshot prune DIR/ --keep-last 1 --dry-run", "would delete")
}

// Otherwise REPO/CLUSTERID/latest would ignore all later backups in REPO.
func TestTheFolderOfAClusterBecomesNoRepository(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "snapshot save DIR/", "")
	clusters, _ := filepath.Glob(dir + "/[0-9a-f]*")
	for _, command := range []string{"save", "archive --once", "copy DIR/"} {
		do(2, "snapshot "+command+" "+clusters[0]+"/", "directory of one cluster")
		do(0, "snapshot "+command+" DIR/other/0123456789abcdef/", "")
	}
}

func TestANewPrefixGetsAWarning(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	do := lineChecker(t, "s3://"+server.Bucket(t), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	save := " --quiet --s3-region " + s3test.Region + " --s3-endpoint " + server.URL
	do(0, "snapshot save DIR/"+save, "^$") // a mistyped bucket is an error
	do(0, "snapshot save DIR/prod/"+save, "prod/ is a new repository")
	do(0, "snapshot save DIR/prod/"+save, "^$")
}

func TestTheSameURLAtAServerWithVersions(t *testing.T) {
	first, second := s3test.Start(t, s3test.Options{}), s3test.Start(t, s3test.Options{Versioning: true})
	first.Setenv(t)
	bucket := second.LockedBucket(t)
	if err := first.Client(t).MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}); err != nil {
		t.Fatal(err)
	}
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	do := lineChecker(t, "s3://"+bucket, endpoint)
	at := func(s *s3test.Server) string { return " --s3-region " + s3test.Region + " --s3-endpoint " + s.URL }
	state := "XDG_STATE_HOME=" + t.TempDir()
	for _, s := range []*s3test.Server{first, second} {
		save := clitest.Program(t, "etcdkit", endpoint, "snapshot save s3://"+bucket+"/"+at(s))
		save.Env = append(append(save.Env, state), s.Environ()...)
		out, err := save.CombinedOutput()
		if moved := strings.Contains(string(out), "went to s3://"+bucket+"/ at 127"); err != nil || moved != (s == second) {
			t.Errorf("%v\n%s", err, out)
		}
	}
	do(0, "put a 1", "")
	do(0, "snapshot save DIR/ --quiet"+at(second), "^$")
	do(0, "snapshot prune DIR/ --keep-last 1"+at(second), "frees no space")
	do(0, "snapshot check-store DIR/"+at(second), "NoncurrentVersionExpiration")
}
