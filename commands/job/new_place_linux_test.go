package job_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestTheAdviceForAMissingRepositoryRepairsTheJob(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	s3 := s3test.Start(t, s3test.Options{})
	bucket := s3.Bucket(t)
	m.write("etc/etcdkit/backup.env", m.read("etc/etcdkit/backup.env")+strings.Join(s3.Environ(), "\n")+"\nAWS_EC2_METADATA_DISABLED=true")
	follow := func(failing string, texts ...string) {
		t.Helper()
		out := m.run(1, failing, texts...)
		if strings.Contains(out, "omit --no-create") {
			t.Errorf("nobody has typed that flag:\n%s", out)
		}
		for _, found := range regexp.MustCompile(`(?m)^[ >]+(etcdkit job .*)$`).FindAllStringSubmatch(out, -1) {
			m.run(0, found[1])
		}
		m.run(0, "etcdkit job run backup; etcdkit job list backup", "no-create=true")
	}
	m.run(0, "etcdkit job set backup; etcdkit config set-repository main s3://"+bucket+"/new/ --s3-endpoint "+s3.URL)
	follow("etcdkit job run backup", "no repository at", "etcdkit job apply")

	// The same URL on another server is no new place for job apply.
	other := s3test.Start(t, s3test.Options{})
	must(t, other.Client(t).MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	m.run(0, "etcdkit config set-repository main --s3-endpoint "+other.URL)
	follow("etcdkit job apply", "no repository at")
}
