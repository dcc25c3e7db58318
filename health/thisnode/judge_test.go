package thisnode

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

const stamp = "2026-01-02T03:04:05.6Z stderr "

var podLogs = map[string]string{
	stamp + `F {"level":"panic","msg":"failed to apply","request":"hunter2","error":"bad\u001b[2J"}` + "\n": `failed to apply: bad\x1b[2J`,

	stamp + "F panic: first\n" + stamp + "F hunter2\n":                                                         "panic: first",
	stamp + `P {"level":"warn","request":"` + "\n" + stamp + "F panic: hunter2\n":                              "",
	stamp + `F {"level":"warn","msg":"slow","request":"panic: hunter2"}` + "\n":                                "",
	stamp + "F 2026-01-02T03:04:05Z\tfatal\tetcd.go:1\tfailed\t" + `{"error":"at https://u:hunter2@h"}` + "\n": "failed: at https://h",
	`{"log":"panic: in Docker\n","stream":"stderr","time":"2026-01-02T03:04:05Z"}` + "\n":                      "panic: in Docker",
}

func TestOnlyTheMessageAndTheErrorAreShown(t *testing.T) {
	t.Parallel()
	for text, want := range podLogs {
		if got := lastFailure([]etcdlog.Run{etcdlog.ContainerRun(text)}).text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzMessages(f *testing.F) {
	for text := range podLogs {
		f.Add(text)
	}
	f.Add(`{"MESSAGE":"panic: x\r"}`)
	f.Fuzz(func(t *testing.T, text string) {
		if got := lastFailure(append(etcdlog.JournalRuns([]byte(text)), etcdlog.ContainerRun(text))).text; strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("%q is not plain text", got)
		}
	})
}

func TestJudge(t *testing.T) {
	t.Parallel()
	earlier := lastFailure(etcdlog.JournalRuns([]byte(`{"MESSAGE":"panic: old","_SYSTEMD_INVOCATION_ID":"a","__REALTIME_TIMESTAMP":"1000000"}
{"MESSAGE":"Starting","INVOCATION_ID":"b"}`)))
	old := oldData{[]string{"/d/member.old-1"}, 2048}
	const image = "    image: registry.test/etcd:3.6.4-0\n"
	for name, tc := range map[string]struct {
		facts Facts
		want  string
	}{
		"waits for peers":  {Facts{State: Silent, Now: time.Unix(999, 0), failure: earlier}, "{  [] }"},
		"restarts":         {Facts{State: Answers, Now: time.Unix(9, 0), failure: earlier}, "{  [{info  node recent-failure before its last start"},
		"stopped later":    {Facts{State: Silent, Now: time.Unix(999, 0), failure: earlier, isStopped: true}, "{etcd is stopped on this node, start etcd [] }"},
		"healthy, no root": {Facts{State: Answers, lacksRoot: true}, "{  [] }"},
		"stopped, no root": {Facts{isStopped: true, lacksRoot: true}, "with sudo\non this node"},
		"newer data":       {Facts{Data: Data{Version: "3.7"}, isStopped: true, manifest: image}, "{its data needs etcd 3.7"},
		"same version":     {Facts{Data: Data{Version: "3.6"}, isStopped: true, manifest: image}, "{etcd is stopped"},
		"enough space":     {Facts{InUseBytes: 9, disks: []disk{{free: segmentBytes + 9}}}, "{  [] }"},
		"little space":     {Facts{InUseBytes: 9, disks: []disk{{free: segmentBytes}}}, "a defragmentation needs"},
		"old data":         {Facts{disks: []disk{{}}, oldData: old}, "delete the 2.0 KiB of old data"},
		"old and damaged":  {Facts{Data: Data{Damage: "x"}, disks: []disk{{}}, oldData: old}, "free space on that disk, but delete nothing in"},
		"no inodes":        {Facts{disks: []disk{{path: "/d", free: 1 << 40, lacksInodes: true}}}, "critical  node disk-full the disk of /d is full: it has run out of inodes"},
		"ended without inodes": {
			Facts{State: Silent, failure: failure{text: "no space left on device"}, disks: []disk{{path: "/d", free: 1 << 40, lacksInodes: true}}},
			"{the disk of /d is full: it has run out of inodes",
		},
		"full WAL disk": {Facts{disks: []disk{{free: 1 << 40}, {path: "/wal", free: segmentBytes - 1}}}, "critical  node disk-full the disk of /wal is full"},
	} {
		r := Judge(tc.facts)
		if got := fmt.Sprintf("{%s %s %v %s}", r.Why, r.Advice, r.Findings, r.RenewCA); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
