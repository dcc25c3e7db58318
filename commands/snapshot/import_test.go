package snapshot_test

import (
	"os"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestAnImportedFileIsNoBetterThanItsManifest(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	do := lineChecker(t, dir, s.Endpoint)
	s.Put("k", "right")
	do(0, "snapshot save DIR/repo/", "")
	s.Put("k", "doubtful")
	do(0, "snapshot save DIR/alone.db --label a=b", "")
	manifest := string(must(os.ReadFile(dir + "/alone.db.json"))(t))
	check(t, os.WriteFile(dir+"/alone.db.json", []byte(strings.Replace(manifest, `"quorum": true`, `"quorum": false`, 1)), 0o600))
	s.Put("k", "wrong")
	member := must(s.Client.Status(t.Context(), s.Endpoint))(t).Header.MemberId
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: pb.AlarmType_CORRUPT}
	must(pb.NewMaintenanceClient(s.Client.ActiveConnection()).Alarm(t.Context(), alarm))(t)
	do(0, "snapshot save DIR/corrupt.db", "")

	for range 2 {
		do(0, "snapshot copy DIR/alone.db DIR/repo/", "")
		do(0, "snapshot copy DIR/corrupt.db DIR/repo/", "")
	}
	do(0, "snapshot list DIR/repo/", "good.*without quorum.*corrupt member")
	do(0, "db get DIR/repo/latest k", "right")
	if all, _ := listedNames(t, dir+"/repo/"); len(all) != 3 {
		t.Errorf("got %d backups, want each file once", len(all))
	}
}

func TestADestroyedValueIsListedAlsoAfterAnImport(t *testing.T) {
	t.Parallel()
	g, dir := startGeneration(t, t.TempDir()+"/"), t.TempDir()
	do := lineChecker(t, dir, g.Endpoints()[0])
	must(etcdtest.Client(t, g.Endpoints()...).Put(t.Context(), "/app/big", "MARKER"+strings.Repeat("x", 20_000)))(t)
	g.create("/later/", 1, "v")
	do(0, "snapshot save DIR/etcd.db", "")
	g.save("intact")
	g.zeroBlockAfterMarker()
	do(3, "snapshot save "+g.repo, "")
	do(3, "snapshot save DIR/etcd.db", "")
	do(0, "snapshot copy DIR/etcd.db.corrupt DIR/imported/", "")

	do(0, "snapshot list "+g.repo, "good.*value destroyed")
	for _, repo := range []string{g.repo, "DIR/imported/"} {
		do(0, "snapshot list "+repo, "value destroyed")
		do(0, "snapshot show "+repo, "state: +value destroyed.*a value is destroyed in backup .* member m1: ")
		do(0, "snapshot show -o json "+repo, `"good": ?true,\s*"hasDestroyedValue": ?true`)
		do(3, "snapshot verify "+repo, "a value is destroyed")
	}
	do(3, "snapshot age DIR/imported/", "write the key again") // it names no backup that the repository lacks
}

func TestTheAlertDoesNotBlameOldestKeysThatHaveStayed(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/oldest/", 6, "v")
	g.create("/app/", 60, "v")
	g.save("full")
	g.remove("/app/")
	if _, errs := g.run(3, "snapshot", "save", g.repo); !strings.Contains(errs, "lost data: most keys have vanished") {
		t.Error(errs)
	}
}
