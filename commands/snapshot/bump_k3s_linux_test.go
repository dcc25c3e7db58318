package snapshot_test

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestASecondSnapshotForK3sPassesTheDataOfItsNode(t *testing.T) {
	t.Parallel()
	const server = "var/lib/rancher/k3s/server/"
	g := startGeneration(t, "")
	restore, _ := g.saveAndStop()
	expectRun(t, 0, restore...)
	g.Start()
	g.fill()
	seen := g.revision()
	g.Members[0].Stop()
	pem := &fstest.MapFile{Data: []byte("pem")}
	root := machinetest.New(t, fstest.MapFS{server + "tls/etcd/server-ca.crt": pem, server + "tls/etcd/client.crt": pem, server + "tls/etcd/client.key": pem})
	if err := os.CopyFS(root.Path("/"+server+"db/etcd"), os.DirFS(g.Members[0].DataDir)); err != nil {
		t.Fatal(err)
	}
	writeSnapshot := func(flags ...string) string {
		var out, errs clitest.LockedBuffer
		args := append([]string{"etcdkit", "snapshot", "restore", restore[2], "--files-to", t.TempDir()}, flags...)
		env := clitest.NewEnv(t, args, &out, &errs)
		env.Machine = root
		if code := commands.Main(t.Context(), args, env); code != 0 {
			t.Fatalf("exit code %d\n%s", code, &errs)
		}
		return out.String()
	}
	if revision := must(strconv.ParseInt(strings.TrimSpace(writeSnapshot("-o", "jsonpath={.revision}")), 10, 64))(t); revision <= seen {
		t.Errorf("the revision goes back from %d to %d", seen, revision)
	}

	move := strings.ReplaceAll(regexp.MustCompile(`mv -T \S+/db [^&]*`).FindString(writeSnapshot()), " /"+server, " "+root.Path("/"+server)+"/")
	for range 2 {
		awaitNextSecond(t)
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", move+`; mkdir "$0" "$0/etcd"`, root.Path("/"+server+"db")).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", move, err, out)
		}
	}
}
