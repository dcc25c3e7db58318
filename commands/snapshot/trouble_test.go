package snapshot_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestASaveStoresPrunesAndThenFailsWhileDataIsLost(t *testing.T) {
	t.Parallel()
	var pings clitest.LockedBuffer
	monitor := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = pings.Write([]byte(r.URL.Path + " ")) }))
	defer monitor.Close()
	s, dir := clitest.NewSession(t), t.TempDir()
	do, save := lineChecker(t, dir, s.Endpoint), "snapshot save DIR/repo/ --keep-last 1 --ping-url "+monitor.URL+"/job"
	etcdtest.Fill(t, s.Client, "/app/", 20, 1)
	do(0, save, "")
	do(0, "del /app/ --prefix --yes --force", "")
	do(3, save, "^Saved .*the backup was saved, but the cluster has lost data")
	do(3, save+" --metrics-file DIR/metrics", "^Saved .*Pruned .*snapshot restore .*--supersede")
	metrics := string(must(os.ReadFile(dir + "/metrics"))(t))
	if !strings.Contains(metrics, "\netcdkit_backup_success 0") || !strings.Contains(metrics, "\netcdkit_backup_last_success_timestamp_seconds ") {
		t.Errorf("want a failed run, and the time of its backup:\n%s", metrics)
	}
	do(0, "snapshot init DIR/repo/ --config DIR/etc/config.yaml", "warning: the backup was saved, but the cluster has lost data")

	_, errs := expectRun(t, 3, "snapshot", "save", dir+"/repo/", "--endpoints", s.Endpoint, "--config", dir+"/etc/config.yaml")
	accept := regexp.MustCompile(`--supersede \w+`).FindString(errs)
	do(0, save+" --config DIR/etc/config.yaml "+accept, "")
	do(0, save+" --config DIR/etc/config.yaml", "")
	if got, want := pings.String(), "/job /job/fail /job/fail /job /job "; got != want {
		t.Errorf("got the pings %q, want %q", got, want)
	}
}

func TestABackupOfACorruptMemberDisplacesNoGoodOne(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	do := lineChecker(t, t.TempDir(), s.Endpoint)
	s.Put("k", "right")
	do(0, "snapshot save DIR/", "")
	s.Put("k", "wrong")
	member := must(s.Client.Status(t.Context(), s.Endpoint))(t).Header.MemberId
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: pb.AlarmType_CORRUPT}
	must(pb.NewMaintenanceClient(s.Client.ActiveConnection()).Alarm(t.Context(), alarm))(t)

	do(0, "snapshot save DIR/ --keep-last 1", "does not count as a good backup")
	do(4, "snapshot save DIR/ --keep-last 1 --require-quorum", "^Saved .*its member has the alarm CORRUPT")
	do(0, "snapshot list DIR/", "good.*corrupt member")
	do(0, "db get DIR/latest k", "right")

	// Such a backup is not merely old, so no message blames the quorum.
	do(0, "snapshot age DIR/", "taken from a corrupt member")
	do(0, "snapshot verify DIR/", "taken from a corrupt member")
	do(0, "snapshot verify DIR/ --all", "corrupt member and may have wrong data")
	do(0, "snapshot restore DIR/latest --any-quorum --dry-run", "corrupt member and may have wrong data")
}

// A restore by hand gives the cluster a new ID, and leaves no claim in it.
func TestClearTextDoesNotBeginWithTheNewIDOfACluster(t *testing.T) {
	t.Parallel()
	servers, dir := etcdtest.StartServers(t, etcdtest.ServerOptions{}), t.TempDir()
	m := servers.Members[0]
	do := lineChecker(t, dir, m.Endpoint)
	key := regexp.MustCompile(`age1\w+`).FindString(do(0, "snapshot keygen DIR/key", ""))
	do(0, "snapshot save DIR/r/ --encrypt-to "+key, "")
	m.Kill()
	do(0, "snapshot restore DIR/r/latest --identity DIR/key --move-aside --data-dir "+m.DataDir+" --name m1 --initial-cluster m1="+m.PeerURL, "")
	servers.Start()
	do(5, "snapshot save DIR/r/", "refusing to store clear text")
	do(0, "snapshot save DIR/r/ --encrypt-to "+key, "new cluster ID")
}

func TestAWorseSnapshotDoesNotReplaceAFile(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	do := lineChecker(t, dir, s.Endpoint)
	key := regexp.MustCompile(`age1\w+`).FindString(do(0, "snapshot keygen DIR/key", ""))
	s.Put("k", "right")
	do(0, "snapshot save DIR/sealed.db --encrypt-to "+key, "")
	do(5, "snapshot save DIR/sealed.db", "is encrypted.*--encrypt-to.*--allow-clear-text")
	do(5, "snapshot save DIR/sealed.db --overwrite", "is encrypted")
	do(0, "snapshot save DIR/sealed.db --encrypt-to "+key, ", encrypted")
	do(0, "snapshot save DIR/sealed.db --allow-clear-text", "not encrypted")
	do(0, "snapshot save DIR/sealed.db", "")

	if err := os.WriteFile(dir+"/etcd.db", nil, 0o600); err != nil { // as mktemp does
		t.Fatal(err)
	}
	do(0, "snapshot save DIR/etcd.db", "")
	s.Put("k", "wrong")
	member := must(s.Client.Status(t.Context(), s.Endpoint))(t).Header.MemberId
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: pb.AlarmType_CORRUPT}
	must(pb.NewMaintenanceClient(s.Client.ActiveConnection()).Alarm(t.Context(), alarm))(t)
	for range 2 {
		do(4, "snapshot save DIR/etcd.db", `^Saved .*etcd.db.corrupt\n.*etcd.db was not replaced.*CORRUPT.*etcdkit.* health`)
		do(0, "snapshot save DIR/only.db", "CORRUPT") // there is no better one
	}
	do(0, "db get DIR/etcd.db k", "right")
	do(0, "db get DIR/etcd.db.corrupt k", "wrong")
	do(0, "snapshot save DIR/etcd.db --overwrite", "CORRUPT")
	do(0, "db get DIR/etcd.db k", "wrong")
}
