package packaging_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// policy is the policy in docs/stores.md, as the policy of a bucket.
type policy struct {
	Version   string
	Statement []statement
}

type statement struct {
	Effect    string
	Principal string
	Action    []string
	Resource  string
}

// readPolicy returns the policy of the guide for the user backup, without some actions.
func readPolicy(t *testing.T, without ...string) policy {
	t.Helper()
	block := regexp.MustCompile("(?s)```json\n(.*?)```").FindStringSubmatch(read(t, "../docs/stores.md"))
	if block == nil {
		t.Fatal("the guide has no policy")
	}
	var p policy
	fail(t, json.Unmarshal([]byte(block[1]), &p))
	for i := range p.Statement {
		p.Statement[i].Principal = "backup"
		p.Statement[i].Action = slices.DeleteFunc(p.Statement[i].Action, func(action string) bool { return slices.Contains(without, action) })
	}
	return p
}

// policyRig runs etcdkit with the rights that a policy grants.
type policyRig struct {
	dir string
	env []string
	s3  *minio.Client
	url string
}

func newPolicyRig(t *testing.T) *policyRig {
	t.Helper()
	server := s3test.Start(t, s3test.Options{Versioning: true, Users: true})
	r := &policyRig{dir: t.TempDir(), s3: server.Client(t), url: server.URL}
	fail(t, r.s3.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{ObjectLocking: true}))
	self, err := os.Executable()
	fail(t, err)
	fail(t, os.Symlink(self, filepath.Join(r.dir, "etcdkit")))
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	r.env = append(server.User(t, "backup"), "HOME="+r.dir, "ETCDKIT_ENDPOINTS="+endpoint, "ETCDKIT_COMMAND_TIMEOUT=1m", "ETCDKIT_S3_ENDPOINT="+server.URL)
	return r
}

func (r *policyRig) apply(t *testing.T, p policy) {
	t.Helper()
	text, err := json.Marshal(p)
	fail(t, err)
	fail(t, r.s3.SetBucketPolicy(t.Context(), "backups", string(text)))
}

func (r *policyRig) run(t *testing.T, line string) (out string, err error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "./etcdkit", strings.Fields(line)...)
	cmd.Dir, cmd.Env = r.dir, r.env
	text, err := cmd.CombinedOutput()
	return string(text), err
}

func TestThePolicyOfTheGuideIsSufficient(t *testing.T) {
	t.Parallel()
	r := newPolicyRig(t)
	r.apply(t, readPolicy(t))
	for _, line := range []string{
		"snapshot check-store s3://backups/etcd/",
		"snapshot save s3://backups/etcd/",
		"snapshot save s3://backups/etcd/ --keep-last 1 --compress zstd",
		"snapshot verify s3://backups/etcd/ --latest --drill",
		"snapshot age s3://backups/etcd/ --max 1h --verified-max 1h",
		"snapshot archive s3://backups/etcd/ --once",
		"snapshot prune s3://backups/etcd/ --keep-last 1",
		"snapshot restore s3://backups/etcd/latest --data-dir restored",
	} {
		out, err := r.run(t, line)
		if err != nil || strings.Count(out, "warning") > strings.Count(out, "is a new repository") {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
	if out, err := r.run(t, "snapshot save s3://backups/other/"); err == nil {
		t.Errorf("the policy allows other directories:\n%s", out)
	}
}

// check-store must report each right that is missing.
func TestLongThePolicyOfTheGuideGrantsOnlyWhatIsNecessary(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newPolicyRig(t)
	for _, s := range readPolicy(t).Statement {
		for _, action := range s.Action {
			r.apply(t, readPolicy(t, action))
			isOptional := action == "s3:ListBucketMultipartUploads" || action == "s3:ListBucketVersions"
			if out, err := r.run(t, "snapshot check-store s3://backups/etcd/"); (err == nil) != isOptional || !strings.Contains(out, action+" ") {
				t.Errorf("without %s: %v\n%s", action, err, out)
			}
		}
	}
}

func TestLocksNeedTheRightsThatTheGuideNames(t *testing.T) {
	t.Parallel()
	r := newPolicyRig(t)
	const save = "snapshot save s3://backups/etcd/ --lock-until 1d --legal-hold"
	r.apply(t, readPolicy(t))
	if out, err := r.run(t, save); err == nil {
		t.Errorf("the lock needs no additional rights:\n%s", out)
	}
	p := readPolicy(t)
	objects := &p.Statement[len(p.Statement)-1]
	for _, action := range []string{"s3:PutObjectRetention", "s3:PutObjectLegalHold"} {
		if !strings.Contains(read(t, "../docs/reference/repositories.md"), action) {
			t.Errorf("the reference does not mention %s", action)
		}
		objects.Action = append(objects.Action, action)
	}
	r.apply(t, p)
	if out, err := r.run(t, save); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestABackupThatCannotBeDeletedIsNotReportedAsPruned(t *testing.T) {
	t.Parallel()
	r := newPolicyRig(t)
	r.apply(t, readPolicy(t, "s3:DeleteObject"))
	_, err := r.run(t, "snapshot save s3://backups/etcd/")
	fail(t, err)
	if out, err := r.run(t, "snapshot save s3://backups/etcd/ --keep-last 1"); err == nil || !strings.Contains(out, "Pruned 0 of 2") {
		t.Errorf("%v\n%s", err, out)
	}
}
