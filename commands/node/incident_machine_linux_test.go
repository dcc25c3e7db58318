package node_test

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// Files through which the stand-in for systemctl controls the imitated kubelet.
const (
	kubeletStopped   = "/run/kubelet-stopped"
	kubeletRestarted = "/run/kubelet-restarted"
)

const systemctlOfKubelet = `#!/bin/sh
case $1 in
is-active) [ ! -e ` + kubeletStopped + ` ] || exit 3 ;;
start | restart) rm -f ` + kubeletStopped + `; : >` + kubeletRestarted + ` ;;
esac
`

// answeringEtcdkit confirms all questions, and keeps the result of a node command.
const answeringEtcdkit = `#!/bin/sh
export ` + asProgram + `=1 ETCDKIT_REPOSITORY=%s
case " $* " in
*" node "*) exec %s "$@" --command-timeout 5s --yes --deadline 40s -o json >/run/node.json ;;
*" job "*) exec %[2]s "$@" --yes ;;
*) exec %[2]s "$@" --command-timeout 5s --yes ;;
esac
`

// becomeKubeadmNode gives a machine a kubelet that can be stopped, restarts etcd and keeps its logs, and the programs
// that advice names.
func (m *machine) becomeKubeadmNode(etcdkit, repository string) {
	m.write("/etc/systemd/system/kubelet.service", "[Service]\nExecStart=/usr/bin/kubelet\n")
	m.write("/run/systemd/system/keep", "")
	m.write(m.settings(), "metadata: {name: etcd}\n"+m.read(m.settings())) // a copy defines the same pod only with a name
	m.write("/var/log/keep", "")
	m.write("/run/bin/systemctl", systemctlOfKubelet)
	m.write("/run/bin/etcdkit", fmt.Sprintf(answeringEtcdkit, repository, etcdkit))
	for _, program := range []string{"kubectl", "kubeadm", "journalctl"} {
		m.write("/run/bin/"+program, "#!/bin/sh\n")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.habits = habits{restarts: true, keepsLogs: true}
}

// kubeletRuns also ends the pause after a crash, if the kubelet has been restarted.
func (m *machine) kubeletRuns() bool {
	if os.Remove(m.root+kubeletRestarted) == nil {
		m.dueAt = time.Time{}
	}
	return !m.has(kubeletStopped)
}

// anyManifest returns the manifest of etcd, wherever it is now.
func (m *machine) anyManifest() string {
	return m.read(m.settings()) + m.read(distro.StoppedManifests+"/etcd.yaml") + m.read(movedManifest)
}

// readBeginning returns as much of a file of etcd as a test fills. A WAL file is far longer.
func (m *machine) readBeginning(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	raw, _ := io.ReadAll(io.LimitReader(file, 1<<20))
	return string(raw)
}

// setFlag edits the manifest of etcd.
func (m *machine) setFlag(name, value string) {
	others := regexp.MustCompile(`(?m)^ +- --`+name+`=.*\n`).ReplaceAllString(m.read(m.settings()), "")
	m.write(m.settings(), strings.Replace(others, "    - etcd\n", "    - etcd\n    - --"+name+"="+value+"\n", 1))
}

// podLog writes the messages of one run of etcd as a container runtime does.
type podLog struct {
	file *os.File
	rest string
}

func (m *machine) newPodLog() *podLog {
	dir := "/var/log/pods/kube-system_etcd-" + m.name + "_0123abcd/etcd/"
	name := fmt.Sprint(dir, len(m.glob(dir+"*")), ".log")
	m.write(name, "")
	file, err := os.OpenFile(m.root+name, os.O_WRONLY|os.O_APPEND, 0)
	must(m.t, err)
	return &podLog{file: file} // the process of the test ends soon, which closes it
}

func (l *podLog) Write(p []byte) (int, error) {
	lines := strings.Split(l.rest+string(p), "\n")
	l.rest = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		fmt.Fprintln(l.file, time.Now().UTC().Format(time.RFC3339Nano), "stderr F", line)
	}
	return len(p), nil
}
