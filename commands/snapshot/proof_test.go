package snapshot_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestAnEmptyStartThatOvertakesHasLostData(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/config/", 20, "v")
	full, _ := g.save("full")
	g.Members[0].Kill()
	g.startWith("")
	g.create("/cache/", 40, "v")
	g.wantLoss(full)
	g.create("/more/", 5, "v")
	g.save("accepted", g.wantLoss(full, "--keep-last", "1")...)
	g.wantNoAlert()
}

func TestAClusterThatKeepsAQuarterOfItsKeysOnlyWarns(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/blue/", 60, "v")
	g.create("/green/", 30, "v")
	full, _ := g.save("both")
	g.remove("/blue/")
	if _, errs := g.save("green"); !strings.Contains(errs, "warning: old keys have vanished after backup "+repository.ShortID(full.Name)) {
		t.Errorf("the save does not warn:\n%s", errs)
	}
	g.save("later", "--keep-last", "1")
	g.run(0, "snapshot", "verify", g.repo+full.Name)
	g.run(0, "snapshot", "age", g.repo)
}

func TestKeysThatGetALeaseAreNotLost(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/services/", 40, "v")
	g.save("without")
	lease := must(etcdtest.Client(t, g.Endpoints()...).Grant(t.Context(), 3600))(t)
	g.create("/services/", 40, "v", clientv3.WithLease(lease.ID))
	g.save("with")
	g.wantNoAlert()
}

func TestADeletionThatSpansBackupsNamesBoth(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/keep/", 56, "v")
	g.create("/early/", 44, "v")
	g.save("older")
	full, _ := g.save("full")
	g.remove("/early/")
	half, _ := g.save("half")
	g.remove("/keep/")
	g.wantLoss(half, "--keep-last", "1")
	g.wantLoss(half, "--keep-last", "1")
	do := lineChecker(t, g.repo, g.Endpoints()[0])
	both := fmt.Sprintf(`restore \S+%s .*restore \S+%s `, repository.ShortID(half.Name), repository.ShortID(full.Name))
	do(3, "snapshot age DIR", both)
	do(5, "snapshot restore DIRlatest --dry-run", both)
	do(0, "db get DIR"+full.Name+" /early/0", "v")
}

// zeroBlockAfterMarker restarts the member with a block of zeros after each MARKER in its database.
func (g *generation) zeroBlockAfterMarker() {
	g.t.Helper()
	g.Members[0].Kill()
	g.zeroBlockIn(g.Members[0])
	g.Start()
}

func (g *generation) zeroBlockIn(m *etcdtest.Server) {
	g.t.Helper()
	const block = 4096
	name := filepath.Join(m.DataDir, "member", "snap", "db")
	db := must(os.ReadFile(name))(g.t)
	for _, at := range regexp.MustCompile("MARKER").FindAllIndex(db, -1) {
		clear(db[(at[0]/block+2)*block:][:block])
	}
	if err := os.WriteFile(name, db, 0o600); err != nil {
		g.t.Fatal(err)
	}
}

func TestADestroyedValueFailsTheSaveUntilItIsPutBack(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"", " --compress zstd"} {
		g, dir := startGeneration(t, t.TempDir()+"/"), t.TempDir()
		do, client := lineChecker(t, dir, g.Endpoints()[0]), etcdtest.Client(t, g.Endpoints()...)
		save, saveFile := "snapshot save "+g.repo+" --keep-last 1"+flags, "snapshot save DIR/etcd.db"+flags
		value := "MARKER" + strings.Repeat("x", 20_000)
		must(client.Put(t.Context(), "/app/big", value))(t)
		must(client.Put(t.Context(), "/own/zeros", string(make([]byte, 9000))))(t)
		do(0, saveFile, "")
		intact, _ := g.save("intact", strings.Fields(flags)...)
		id := repository.ShortID(intact.Name)

		g.zeroBlockAfterMarker()
		for range 2 {
			do(3, save, "a value is destroyed.*/app/big.*put-back .*"+id)
			do(3, saveFile, `etcd.db.corrupt\n.*was not replaced.*/app/big`)
		}
		do(3, "snapshot age "+g.repo, "a value is destroyed")
		do(3, "snapshot verify "+g.repo, "a value is destroyed")
		do(3, "snapshot verify DIR/etcd.db.corrupt", "a value is destroyed")
		do(0, "snapshot restore "+g.repo+"latest --data-dir DIR/new --dry-run", "before the damage is .*"+id)
		if bytes.Contains(must(os.ReadFile(dir+"/etcd.db.corrupt.json"))(t), []byte("/app/big")) {
			t.Error("the manifest has the key")
		}

		_, errs := g.run(3, strings.Fields(save)...)
		repair := regexp.MustCompile(`db put-back .* --overwrite`).FindString(errs)
		do(0, repair+" --yes --save-to DIR/replaced.json", "")
		for range 2 {
			do(0, save, "")
			do(0, saveFile, "")
		}
		do(0, "snapshot age "+g.repo, "")
		do(0, "db get "+g.repo+id+" /app/big", "MARKER")
		do(0, "snapshot list "+g.repo, "before a value was destroyed")
	}
}

func TestOnlyTheZerosOfAKubernetesObjectFailTheFirstSave(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	client, zeros := etcdtest.Client(t, g.Endpoints()...), string(make([]byte, 4096))
	must(client.Put(t.Context(), "/padded", `{"apiVersion":"v1"}`+zeros))(t)
	g.save("own zeros")
	must(client.Put(t.Context(), "/registry/secrets/a/b", "k8s:enc:aescbc:v1:key:x"))(t)
	g.save("intact")
	must(client.Put(t.Context(), "/registry/secrets/a/b", "k8s:enc:aescbc:v1:key:"+zeros+"x"))(t)
	g.run(3, "snapshot", "save", t.TempDir()+"/")
	_, errs := g.run(3, "snapshot", "save", g.repo)
	g.run(0, strings.Fields(regexp.MustCompile(`db put-back .* --force --dry-run`).FindString(errs)+" --yes")...)
	must(client.Delete(t.Context(), "/registry/secrets/a/b"))(t)
	g.save("deleted, but not compacted")
}

func TestASaveToAFileStoresADoubtfulSnapshotBesideIt(t *testing.T) {
	t.Parallel()
	g, dir := startGeneration(t, ""), t.TempDir()
	do, file := lineChecker(t, dir, g.Endpoints()[0]), dir+"/etcd.db"
	wantBeside := func(ending, pattern string) {
		t.Helper()
		before := must(os.ReadFile(file))(t)
		do(3, "snapshot save DIR/etcd.db", `^Saved .*\.db\.`+ending+`\n.*was not replaced.*`+pattern)
		do(0, "snapshot verify DIR/etcd.db."+ending, "")
		if !bytes.Equal(before, must(os.ReadFile(file))(t)) {
			t.Error("the file was replaced")
		}
	}
	g.create("/app/", 20, "v")
	do(0, "snapshot save DIR/etcd.db", "")
	g.Members[0].Kill()
	g.startWith("")
	wantBeside("emptied", "only has revision 1.*snapshot restore .*--overwrite")
	g.create("/other/", 40, "v")
	wantBeside("emptied", "snapshot restore .*--overwrite")
	g.reinstall()
	wantBeside("emptied2", "only has revision 2")
	do(0, "snapshot save DIR/etcd.db --overwrite", "")
	if err := os.Truncate(file, 5000); err != nil {
		t.Fatal(err)
	}
	wantBeside("emptied2", "it is damaged")
}
