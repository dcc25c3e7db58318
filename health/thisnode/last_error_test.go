package thisnode

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestTheLastErrorOfAProgramIsQuoted(t *testing.T) {
	const (
		token    = "bootstrap data already found and encrypted with different token"
		exited   = "a.service: Main process exited, code=exited, status=1/FAILURE"
		failed   = "a.service: Failed with result 'exit-code'."
		shutdown = "Shutdown request received: "
	)
	logrus := func(level, text string) string {
		return fmt.Sprintf(`time="2027-01-04T04:59:00Z" level=%s msg=%q`, level, text)
	}
	k3s := distro.Node{Journal: "k3s.service", Host: distro.Service{Manager: distro.Systemd, Program: "k3s"}}
	rke2 := distro.Node{KubeletLog: "/kubelet.log", Host: distro.Service{Manager: distro.Systemd, Program: "rke2-server"}}
	starting, now := logrus("info", "Starting"), time.Date(2027, 1, 4, 5, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		node       distro.Node
		runs       [][]string
		age        time.Duration
		want, lack string
	}{
		"fatal":          {node: k3s, runs: [][]string{{logrus("fatal", token), exited, failed}}, want: "k3s ended at 2027-01-04 05:00:00 UTC with: " + token},
		"a shutdown":     {node: k3s, runs: [][]string{{logrus("error", shutdown+strconv.Quote(token)), starting}}, want: "with: " + token},
		"between starts": {node: k3s, runs: [][]string{{logrus("error", shutdown+token)}, {starting}}, want: token},
		"long ago":       {node: k3s, runs: [][]string{{logrus("fatal", token)}, {starting}}, age: time.Hour, lack: token},
		"a stop":         {node: k3s, runs: [][]string{{logrus("fatal", token)}, {"Stopping Lightweight Kubernetes...", logrus("fatal", "x")}}, lack: "ended"},
		"another error":  {node: k3s, runs: [][]string{{logrus("error", token)}}, lack: token},
		"not of etcd":    {node: k3s, runs: [][]string{{logrus("fatal", "flannel: permission denied"), exited}}, want: "flannel", lack: "etcd's user"},
		"of etcd":        {node: k3s, runs: [][]string{{logrus("error", shutdown+"etcd: walpb: crc mismatch")}}, want: "is damaged"},
		"a token":        {node: k3s, runs: [][]string{{logrus("fatal", "bad K10ab::server:hunter2")}}, want: "bad K10...", lack: "hunter2"},
		"RKE2":           {node: rke2, runs: [][]string{{logrus("fatal", token)}}, want: token + " repair that cause; read its messages"},
		"etcd":           {node: distro.Node{Journal: "etcd.service"}, runs: [][]string{{"something is odd", exited, failed}}, want: "its last line was: something is odd"},
		"a silent etcd":  {node: distro.Node{Journal: "etcd.service"}, runs: [][]string{{"Starting etcd...", exited, failed}}, lack: "last line"},
	} {
		var journal []byte
		for id, run := range tc.runs {
			for _, line := range run {
				entry, _ := json.Marshal(map[string]string{"MESSAGE": line, "INVOCATION_ID": fmt.Sprint(id), "__REALTIME_TIMESTAMP": fmt.Sprint(now.Add(-tc.age).UnixMicro())})
				journal = fmt.Appendf(journal, "%s\n", entry)
			}
		}
		unit := tc.node.Journal
		if unit == "" {
			unit = tc.node.Host.Unit()
		}
		root := machinetest.New(t, fstest.MapFS{"bin/journalctl": {Data: []byte("#!/bin/sh\n/bin/cat \"${0%/*}/$2\"\n"), Mode: 0o755}, "bin/" + unit: {Data: journal}})
		t.Setenv("PATH", root.Path("/bin"))
		f := Facts{Node: tc.node, State: Silent, Now: now, isStopped: true}
		runs := readRuns(t.Context(), root, f.Known)
		f.failure = lastFailure(runs)
		f.readEnding(t.Context(), root, runs)
		r := Judge(f)
		if got := r.Why + " " + r.Advice.String(); !strings.Contains(got, tc.want) || (tc.lack != "" && strings.Contains(got, tc.lack)) {
			t.Errorf("%s: got %q, want %q without %q", name, got, tc.want, tc.lack)
		}
	}
	kubelet := etcdlog.Run{{Text: `E0104 04:59:00.000000 1 kubelet.go:1] "Failed to start ContainerManager" err="no cgroup"`}, {Text: exited}}
	if got := kubernetesFailure(kubelet); !strings.Contains(got, "no cgroup") {
		t.Errorf("the kubelet has ended with %q", got)
	}
}

func TestAQuotationHasNoSecret(t *testing.T) {
	t.Parallel()
	const format = "must be in format K10<CA-HASH>::<USERNAME>:<PASSWORD> or <PASSWORD>"
	for text, want := range map[string]string{
		"bad K10" + strings.Repeat("ab", 32) + "::server:hunter2 here":           "bad K10... here",
		"bad abcdef.hunter2hunter2xx here":                                       "bad abcdef.<secret> here",
		"k3s server --token hunter2 --agent-token=hunter2 -v":                    "k3s server --token ... --agent-token=... -v",
		"K3S_TOKEN='a hunter2' failed":                                           "K3S_TOKEN=... failed",
		"dial mysql://root:hunter2@tcp(db:3306)/k3s: refused":                    "dial mysql://tcp(db:3306)/k3s: refused",
		"dial root:a/hunter2@tcp(db:3306)/k3s":                                   "dial tcp(db:3306)/k3s",
		"dial postgres://u:a/hunter2@db/k3s":                                     "dial postgres://db/k3s",
		"host=db password=hunter2 user=u":                                        "host=db password=... user=u",
		`kine: parse "postgres://u:hunter2": invalid port ":hunter2" after host`: `kine: parse "postgres://...`,
		"apiserver exited: error while parsing file: a\nsecret: hunter2":         "apiserver exited: error while parsing file ...",
		"get https://10.0.0.1:2380/version: EOF":                                 "get https://10.0.0.1:2380/version: EOF",
		format:                                                                   format,
	} {
		if got := shown(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
