package maintain

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// Users paste printed commands into a shell, often as root. The names in them come from other
// people, so they must be quoted.
func TestPrintedCommandsCanBePasted(t *testing.T) {
	const name = "m4; touch 'owned' $(id)"
	others := []cluster.Member{{Name: name, IDHex: "01", PeerURLs: []string{"http://10.0.0.1:2380"}}}
	n := note{OldID: "01", Name: name, PeerURLs: []string{"http://10.0.0.4:2380"}}
	resume := strings.Split(n.nextSteps(), "\n")[1]
	for what, command := range map[string]string{
		"start a member": StartCommand(name, n.PeerURLs, others), "replace a member": cluster.ReplaceCommand(others[0]), "resume a replacement": resume,
	} {
		program, rest, _ := strings.Cut(strings.TrimSpace(command), " ")
		out, err := exec.Command("sh", "-c", "printf '%s\\n' "+rest).CombinedOutput()
		if err != nil || !strings.Contains("\n"+string(out), "\n"+name+"\n") {
			t.Errorf("%s: %s, %v: a shell reads\n%s\nwant one word %s", what, program, err, out, name)
		}
	}
}

// etcd can advertise host names, but listens only at addresses.
func TestAMemberWithAHostNameListensEverywhere(t *testing.T) {
	for advertised, listens := range map[string]string{
		"https://node4.example.com:2380": "https://0.0.0.0:2380",
		"http://10.0.0.4:2380":           "http://10.0.0.4:2380",
		"http://[fd00::4]:2380":          "http://[fd00::4]:2380",
		"http://localhost:2380":          "http://localhost:2380",
	} {
		command := StartCommand("m4", []string{advertised}, nil)
		for _, want := range []string{
			"--initial-advertise-peer-urls " + advertised, "--listen-peer-urls " + listens,
			"--advertise-client-urls " + strings.Replace(advertised, "2380", "2379", 1), "--listen-client-urls " + strings.Replace(listens, "2380", "2379", 1),
		} {
			if !strings.Contains(strings.ReplaceAll(command, "'", ""), want+" ") && !strings.HasSuffix(strings.ReplaceAll(command, "'", ""), want) {
				t.Errorf("no %q in %s", want, command)
			}
		}
	}
}
