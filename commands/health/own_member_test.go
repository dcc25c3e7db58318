package health_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// commandsOn returns functions that write the settings of a member on its node, and prepare a command there.
func commandsOn(t *testing.T, own *etcdtest.Server) (describe func(peerURL string), command func(line string) *exec.Cmd) {
	t.Helper()
	root, etcdkit := t.TempDir(), clitest.Installed(t, t.TempDir())
	machinetest.Share(t, machine.Root(root), own.DataDir)
	describe = func(peerURL string) {
		t.Helper()
		settings := fmt.Sprintf("ETCD_NAME=%s\nETCD_DATA_DIR=%s\nETCD_LISTEN_CLIENT_URLS=%s\nETCD_INITIAL_ADVERTISE_PEER_URLS=%s\n", own.Name, own.DataDir, own.Endpoint, peerURL)
		if err := os.MkdirAll(filepath.Join(root, "etc/default"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, "etc/default/etcd"), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return describe, func(line string) *exec.Cmd {
		args := strings.Fields(line)
		cmd := exec.CommandContext(clitest.Bounded(t), etcdkit, args...)
		cmd.Dir, cmd.Env = t.TempDir(), append(clitest.Environ(t, args), machine.Variable+"="+root, "ETCDKIT_DISCOVER=default")
		return cmd
	}
}

// nodeOf is commandsOn with a function that runs the command.
func nodeOf(t *testing.T, own *etcdtest.Server) (describe func(peerURL string), run func(want int, line, says string) (output string)) {
	t.Helper()
	describe, command := commandsOn(t, own)
	run = func(want int, line, says string) string {
		t.Helper()
		cmd := command(line)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != want || !strings.Contains(string(out), says) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", line, code, want, says, out)
		}
		return string(out)
	}
	return describe, run
}

// awaitStoredEndpoint waits until the database of a new member has the client URL of another one. etcd answers clients
// before its first commit. Until then, etcdkit assumes that all members use the same port, and those of a test do not.
func awaitStoredEndpoint(t *testing.T, member *etcdtest.Server, endpoint string) {
	t.Helper()
	etcdtest.Until(t, "the database to list "+endpoint, func(ctx context.Context) bool {
		file, err := os.ReadFile(filepath.Join(member.DataDir, "member/snap/db"))
		if err != nil {
			return false
		}
		db, err := mvccdb.Open(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			return false
		}
		state, err := db.State(ctx)
		return err == nil && slices.ContainsFunc(state.Members, func(m mvccdb.Member) bool { return slices.Contains(m.ClientURLs, endpoint) })
	})
}

func TestAHealthyClusterShowsItsRoutineLinesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	own := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	describe, run := nodeOf(t, own)
	describe(own.PeerURL)
	const health = "health --max-latency 1m --max-fsync 1m --max-commit 1m"
	const found, fewSyncs = "on this node: ", "fewer than 50 syncs"
	if out := run(0, health, "\nHEALTHY"); strings.Contains(out, found) || strings.Contains(out, fewSyncs) {
		t.Errorf("the report has routine lines:\n%s", out)
	}
	for format, want := range map[string]int{"wide": 1, "json": 0} {
		if out := run(0, health+" -o "+format, fewSyncs); strings.Count(out, found) != want {
			t.Errorf("-o %s does not say %d times which etcd was found:\n%s", format, want, out)
		}
	}
	own.Stop()
	run(4, "health", found)
}

func TestTheVotersAreAskedOnTheNodeOfALearner(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true})
	voter := servers.Members[0]
	client, own := etcdtest.Client(t, voter.Endpoint), servers.Join(t)
	if _, err := client.MemberAddAsLearner(t.Context(), []string{own.PeerURL}); err != nil {
		t.Fatal(err)
	}
	own.Start()
	awaitStoredEndpoint(t, own, voter.Endpoint)
	describe, run := nodeOf(t, own)
	describe(own.PeerURL)
	run(0, "member list", voter.PeerURL)
	run(0, "member list --endpoints "+own.Endpoint, voter.PeerURL)
	run(1, "member list --discover none --endpoints "+own.Endpoint, "a learner has answered")
	etcdtest.EnableAuth(t, client, "secret")
	run(0, "member promote "+own.Name+" --wait --user root:secret", "promoted in")
}

func TestTheOtherMembersAreAskedIfThatOfTheNodeIsDown(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	own := servers.Members[0]
	describe, run := nodeOf(t, own)
	describe(own.PeerURL)
	etcdtest.Fill(t, etcdtest.Client(t, own.Endpoint), "data/", 1, 1) // it has applied the URLs of the others
	own.Stop()
	run(0, "snapshot save x.db --cluster", "asking the other members")
	run(1, "snapshot save x.db", own.Endpoint)
	run(1, "snapshot save x.db --cluster --discover none --endpoints "+own.Endpoint, "connection refused")

	// Without TLS, the endpoint could also be a closed tunnel to another cluster.
	typed, mine, other := " --cluster --endpoints "+own.Endpoint, t.TempDir()+"/", t.TempDir()+"/"
	run(0, "snapshot save "+mine+typed, "asking the other members")
	run(0, "snapshot save "+mine+typed, "asking the other members")
	run(0, "snapshot save "+other+" --endpoints "+etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0].Endpoint, "Saved")
	run(1, "snapshot save "+other+typed, "the repository shows no backup of")
	run(3, "health --sample 0", servers.Members[2].Name)
	run(4, "health --only-endpoints", "no endpoint answered")

	describe("http://" + porttest.Reserve(t)) // the others do not know this node
	run(1, "snapshot save x.db --cluster", "connection refused")
	run(4, "health", "no endpoint answered")
}
