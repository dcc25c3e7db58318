package snapshot_test

import (
	"regexp"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestInitCreatesAPostQuantumKey(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	cluster := " --endpoints " + etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	setUp := "etcdkit snapshot init $R/repo/ --schedule hourly --post-quantum" + cluster
	if out := run(0, "etcdkit put app saved"+cluster+"; "+setUp, "(new)", "a test run has succeeded"); regexp.MustCompile(`\w{100}`).MatchString(out) {
		t.Errorf("it prints the whole public key:\n%s", out)
	}
	run(0, "grep -c ^AGE-SECRET-KEY-PQ-1 etc/etcdkit/backup.key; sha256sum etc/etcdkit/backup.key >sum; "+setUp+"; sha256sum -c sum")
	run(0, "etcdkit snapshot restore @main/latest --data-dir restored; etcdkit db get restored app", "saved")

	run(1, "etcdkit snapshot keygen classic.key; grep -o 'age1.*' classic.key >classic.pub; grep -o 'age1.*' etc/etcdkit/backup.key >quantum.pub\n"+
		"etcdkit job set both --kind backup --repository $R/both/ -- --encrypt-to $R/classic.pub --encrypt-to $R/quantum.pub", "cannot be combined")
	run(0, "test -z \"$(grep both etc/etcdkit/jobs.yaml etc/cron.d/etcdkit)\"")
}

func TestInitTakesAPostQuantumKeyAndNeverAClassicOneInItsPlace(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	setUp := "etcdkit snapshot init $R/repo/ --endpoints " + etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	run(0, "etcdkit snapshot keygen classic.key; etcdkit snapshot keygen quantum.key --post-quantum; grep -o 'age1.*' classic.key >classic.pub")
	for _, flag := range []string{" --identity classic.key", " --encrypt-to classic.pub"} {
		run(5, setUp+" --post-quantum"+flag, "it would use a classic key")
		run(0, "test ! -e etc/etcdkit/config.yaml")
	}
	run(0, setUp+" --identity quantum.key --dry-run", "encrypt-to=age1pq1")
	run(0, "cat classic.key quantum.key >both.key; "+setUp+" --identity both.key", "encrypt-to=age1pq1", "drill")
}
