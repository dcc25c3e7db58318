package snapshot_test

import (
	"context"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// putLarge writes a value in which zeroBlockAfterMarker() destroys a block, and returns it.
func (g *generation) putLarge() string {
	g.t.Helper()
	value := "MARKER" + strings.Repeat("x", 20_000)
	must(etcdtest.Client(g.t, g.Endpoints()...).Put(g.t.Context(), "/app/big", value))(g.t)
	return value
}

func TestASaveSparesTheMemberWithADestroyedValue(t *testing.T) {
	t.Parallel()
	g := &generation{Servers: etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3}), t: t, repo: t.TempDir() + "/"}
	dir, value := t.TempDir(), g.putLarge()
	g.run(0, "snapshot", "save", g.repo)
	g.run(0, "snapshot", "save", dir+"/etcd.db")
	damage := func(m *etcdtest.Server) {
		client := etcdtest.Client(t, m.Endpoint)
		must(client.Get(t.Context(), "/app/big"))(t)
		m.Stop()
		g.zeroBlockIn(m)
		m.Start()
		etcdtest.Until(t, "a quorum read", func(ctx context.Context) bool {
			_, err := client.Get(ctx, "/app/big")
			return err == nil
		})
	}
	// A save prefers the followers, so only the leader stays intact.
	var leader *etcdtest.Server
	for _, m := range g.Members {
		status := must(etcdtest.Client(t, m.Endpoint).Status(t.Context(), m.Endpoint))(t)
		if status.Leader == status.Header.MemberId {
			leader = m
		} else {
			damage(m)
		}
	}
	save := []string{"snapshot", "save", g.repo, "--cluster", "--keep-last", "1", "--metrics-file", dir + "/backup.prom", "-o", "json"}
	for range 2 {
		out, errs := g.run(3, save...)
		var saved struct{ MemberName, DamagedMember string }
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&saved); err != nil || saved.MemberName != leader.Name || saved.DamagedMember == "" {
			t.Fatalf("want a backup of %s, and the damaged member: %v\n%s%s", leader.Name, err, out, errs)
		}
		if said := out + errs; !strings.Contains(said, "the disk of member "+saved.DamagedMember) || !strings.Contains(said, "node rejoin") || strings.Contains(said, "put-back") {
			t.Errorf("the save does not advise to repair %s:\n%s", saved.DamagedMember, said)
		}
		metrics := string(must(os.ReadFile(dir + "/backup.prom"))(t))
		if !strings.Contains(metrics, "etcdkit_backup_success 0") || !strings.Contains(metrics, `etcdkit_backup_member_intact{member="`+saved.DamagedMember+`"} 0`) {
			t.Errorf("the metrics do not show the damage:\n%s", metrics)
		}
		if out, _ := g.run(0, "db", "get", g.repo+"latest", "/app/big"); !strings.Contains(out, value) {
			t.Error("latest has the destroyed value")
		}
		if out, errs := g.run(3, "snapshot", "save", dir+"/etcd.db", "--cluster"); !strings.Contains(out, "etcd.db\n") || !strings.Contains(errs, "node rejoin") {
			t.Errorf("the file is not replaced from the intact member:\n%s%s", out, errs)
		}
		if out, _ := g.run(0, "db", "get", dir+"/etcd.db", "/app/big"); !strings.Contains(out, value) {
			t.Error("the file has the destroyed value")
		}
	}

	damage(leader)
	if _, errs := g.run(3, "snapshot", "save", dir+"/etcd.db", "--cluster"); !strings.Contains(errs, "was not replaced") || !strings.Contains(errs, "all members") {
		t.Errorf("the file is replaced, or one member is blamed:\n%s", errs)
	}
	before, _ := listedNames(t, g.repo)
	_, errs := g.run(3, "snapshot", "save", g.repo, "--cluster")
	if !strings.Contains(errs, "all members") || strings.Contains(errs, "disk of") || strings.Contains(errs, "rejoin") || !strings.Contains(errs, "put-back") {
		t.Errorf("the save blames one member:\n%s", errs)
	}
	if after, _ := listedNames(t, g.repo); len(after) != len(before)+1 {
		t.Errorf("the save has added %d backups, want 1", len(after)-len(before))
	}
}

func TestADestroyedLastWriteIsNoLostData(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	g.putLarge()
	g.run(0, "snapshot", "save", g.repo)
	g.zeroBlockAfterMarker()
	if _, errs := g.run(3, "snapshot", "save", g.repo); !strings.Contains(errs, "a value is destroyed") || strings.Contains(errs, "HISTORY") {
		t.Errorf("the save does not report only the value:\n%s", errs)
	}
}

func TestARestoredClusterInheritsItsDestroyedValue(t *testing.T) {
	t.Parallel()
	old := startGeneration(t, t.TempDir()+"/")
	old.putLarge()
	intact, _ := old.save("intact")
	old.zeroBlockAfterMarker()
	damaged, _ := old.saveAfterLoss("damaged")

	g := old.restore(damaged, false)
	var errs string
	for range 2 {
		_, errs = g.saveAfterLoss("restored", "--keep-last", "1")
		if !strings.Contains(errs, "put-back "+g.repo+output.ID(old.id)+"/"+repository.ShortID(intact.Name)) {
			t.Fatalf("the save does not name the intact backup:\n%s", errs)
		}
	}
	if !g.pruneAfterTheHold(intact) {
		t.Fatal("the intact backup is gone")
	}
	g.run(0, strings.Fields(regexp.MustCompile(`db put-back .* --overwrite`).FindString(errs)+" --yes --save-to "+t.TempDir()+"/replaced.json")...)
	g.save("repaired")
}
