package thisnode

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
	"unicode"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

// Messages of the kubelet 1.34 and of containerd 1.6.
const (
	syncError   = `E0104 04:38:11.151222    1041 pod_workers.go:1324] "Error syncing pod, skipping" err="failed to \"StartContainer\" for \"etcd\" with `
	ofEtcd      = `" pod="kube-system/etcd-cp3" podUID="7a3bfa974fba12b083099f0f47ee6f3f"`
	pullError   = syncError + `ErrImagePull: \"failed to pull and unpack image \\\"registry.test/etcd:3.6.99-0\\\": Head \\\"https://u:hunter2@registry.test\\\"\"` + ofEtcd
	backOff     = syncError + `CrashLoopBackOff: \"back-off 20s restarting failed container=etcd pod=etcd-cp3_kube-system(7a3bfa974fba12b083099f0f47ee6f3f)\"` + ofEtcd
	badManifest = `E0104 04:38:11.151222    1041 file.go:187] "Could not process manifest file" err="invalid pod: [spec.containers[0].env: Invalid value: \"hunter2\": too long]" path="/etc/kubernetes/manifests/etcd.yaml"`
	containerID = "de59501e5f59b26277d9e9db5f9c93d86c78b12a9c1c466c8bd2d0b9dd6e6858"
	created     = `msg="CreateContainer within sandbox \"5e988735d2b117cc1905fb2c070fe495d44ea868ba861d8b014cbbbdb4a85617\" for &ContainerMetadata{Name:etcd,Attempt:1,} returns container id \"` + containerID + `\""`
	oomEvent    = `time="2027-01-04T04:38:11.143404998Z" level=info msg="TaskOOM event &TaskOOM{ContainerID:` + containerID + `,XXX_unrecognized:[],}"`
)

// It sets PATH, so it must not be parallel.
func TestWhatTheKubeletSaysAboutAStoppedEtcd(t *testing.T) {
	const (
		serving  = `{"level":"info","msg":"ready to serve client requests"}`
		stopping = `{"level":"info","msg":"received signal; shutting down","signal":"terminated"}`
		stopped  = "{etcd is stopped on this node, make the kubelet start etcd"
		loops    = "etcd is stopped; it ends again and again without a fatal message; "
	)
	now := time.Date(2027, 1, 4, 5, 0, 0, 0, time.UTC)
	type lines map[int]string // by their age in minutes; the manifest is 30 minutes old
	for name, tc := range map[string]struct {
		runs, kubelet, containerd lines
		uptime                    time.Duration // 0 is a day
		want                      string
	}{
		"no image": {
			runs: lines{40: stopping}, kubelet: lines{1: pullError},
			want: "the kubelet logged at 2027-01-04 04:59:00 UTC: ErrImagePull: failed to pull and unpack image registry.test/etcd:3.6.99-0: Head https://registry.test correct the image in",
		},
		"no image after an old failure": {runs: lines{40: "panic: old"}, kubelet: lines{1: pullError}, want: "ErrImagePull"},
		"an invalid manifest":           {kubelet: lines{1: badManifest}, want: "spec.containers[0].env: Invalid value: too long] repair that cause"},
		"the manifest was corrected":    {kubelet: lines{31: pullError}, want: stopped},
		"etcd has run since":            {runs: lines{2: stopping}, kubelet: lines{5: pullError}, want: stopped},
		"another pod":                   {kubelet: lines{1: strings.Replace(pullError, "7a3b", "7a-3b", 1)}, want: stopped},
		"etcd has said why":             {runs: lines{2: "panic: new"}, kubelet: lines{1: backOff}, want: "{etcd ended at 2027-01-04 04:58:00 UTC with: panic: new read its"},
		"one kill":                      {runs: lines{2: serving}, want: stopped},
		"kills without a journal":       {runs: lines{2: serving, 3: serving}, want: loops + "its memory limit is 14Mi; it was restarted 8 times find out whether"},
		"kills":                         {runs: lines{2: serving}, kubelet: lines{3: backOff}, want: loops + "the kubelet logged at 2027-01-04 04:57:00 UTC: CrashLoopBackOff"},
		"kills before a reboot":         {runs: lines{2: serving, 3: serving}, kubelet: lines{2: backOff}, containerd: lines{2: oomEvent}, uptime: time.Minute, want: stopped},
		"another container lacks memory": {
			runs: lines{2: serving}, kubelet: lines{1: backOff}, containerd: lines{2: strings.Replace(oomEvent, "de59", "0000", 1)}, want: loops,
		},
		"an earlier run has lacked memory": {
			runs: lines{2: serving}, kubelet: lines{1: backOff}, want: "it has run out of memory",
			containerd: lines{5: strings.Replace(created, "de59", "0000", 1), 4: strings.Replace(oomEvent, "de59", "0000", 1), 3: created},
		},
		"etcd lacks memory": {
			runs: lines{2: serving}, kubelet: lines{1: backOff}, containerd: lines{2: oomEvent},
			want: "out of memory; containerd logged at 2027-01-04 04:58:00 UTC: TaskOOM event; its memory limit is 14Mi; it was restarted 8 times raise or remove",
		},
	} {
		ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
		if tc.uptime == 0 {
			tc.uptime = 24 * time.Hour
		}
		n := distro.Node{Etcd: distro.Service{Manager: distro.Kubelet, Program: "etcd"}}
		n.SettingsFiles = []string{n.Etcd.Manifest()}
		manifest := "spec: {containers: [{name: etcd, resources: {limits: {memory: 14Mi}}}]}"
		files := fstest.MapFS{
			n.Etcd.Manifest()[1:]: {Data: []byte(manifest), ModTime: ago(30)},
			"proc/stat":           {Data: fmt.Appendf(nil, "btime %d\n", now.Add(-tc.uptime).Unix())},
			"bin/journalctl":      {Data: []byte("#!/bin/sh\n/bin/cat \"${0%/*}/$2\"\n"), Mode: 0o755},
			"var/log/containers/etcd-cp3_kube-system_etcd-" + containerID + ".log": {},
		}
		for age, text := range tc.runs {
			log := fmt.Sprintf("var/log/pods/kube-system_etcd-cp3_7a3b/etcd/%d.log", max(0, 10-age))
			files[log] = &fstest.MapFile{Data: []byte(ago(age).Format(time.RFC3339) + " stderr F " + text + "\n"), ModTime: ago(age)}
		}
		for unit, journal := range map[string]lines{"kubelet": tc.kubelet, "containerd": tc.containerd} {
			file := &fstest.MapFile{}
			for _, age := range slices.Backward(slices.Sorted(maps.Keys(journal))) {
				entry, _ := json.Marshal(map[string]string{"MESSAGE": journal[age], "__REALTIME_TIMESTAMP": fmt.Sprint(ago(age).UnixMicro())})
				file.Data = fmt.Appendf(file.Data, "%s\n", entry)
			}
			files["bin/"+unit+".service"] = file
		}
		root := machinetest.New(t, files)
		t.Setenv("PATH", root.Path("/bin"))
		f := Facts{Node: n, State: Silent, Now: now, isStopped: true, manifest: manifest}
		runs := readRuns(t.Context(), root, f.Known)
		f.failure = lastFailure(runs)
		f.readEnding(t.Context(), root, runs)
		if got := fmt.Sprint(Judge(f)); !strings.Contains(got, tc.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if tc.kubelet[1] == pullError {
			if err := StartError(t.Context(), root, n, ago(2)); !strings.Contains(fmt.Sprint(err), "ErrImagePull") {
				t.Errorf("%s: a start gets %v", name, err)
			}
		}
		if err := StartError(t.Context(), root, n, now); err != nil {
			t.Errorf("%s: a later start gets %v", name, err)
		}
	}
}

func TestAnErrorOfRuncKeepsItsCause(t *testing.T) {
	t.Parallel()
	const cause = `error mounting /etc/kubernetes/pki/etcd to rootfs`
	text := `failed to "StartContainer" for "etcd" with RunContainerError: "failed to create containerd task: failed to create shim task: ` +
		`OCI runtime create failed: runc create failed: unable to start container process: error during container init: ` + cause +
		`: create mountpoint: mkdirat /run/containerd/io.containerd.runtime.v2.task/k8s.io/` + containerID + `/rootfs/etc/kubernetes/pki/etcd: read-only file system: unknown"`
	if got := shownPodError(text); !strings.Contains(got, "runc create failed: "+cause) || !strings.Contains(got, "read-only file system") {
		t.Errorf("got %s", got)
	}
}

func FuzzPodErrors(f *testing.F) {
	for _, text := range []string{pullError, backOff, badManifest} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := lastPodError(etcdlog.Run{{Text: text}}).text; strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("%q is not plain text", got)
		}
	})
}
