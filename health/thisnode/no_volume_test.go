package thisnode

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// podNode returns a node whose etcd has these flags, and /var/lib/etcd as its volume.
func podNode(t *testing.T, flag string, files fstest.MapFS) distro.Node {
	t.Helper()
	files["etc/kubernetes/manifests/etcd.yaml"] = &fstest.MapFile{Data: []byte(`spec:
  containers:
  - name: etcd
    command:
    - etcd
    - --listen-client-urls=http://127.0.0.1:2379
    - ` + flag + `
    volumeMounts:
    - mountPath: /var/lib/etcd
      name: data
  volumes:
  - name: data
    hostPath:
      path: /var/lib/etcd
`)}
	n, err := distro.Discover(files, "")
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestDataOnNoVolume(t *testing.T) {
	t.Parallel()
	const (
		save     = "etcdkit snapshot save before-restart.db\n"
		manifest = " /etc/kubernetes/manifests/etcd.yaml\n"
		back     = "sed -i 's| --data-dir=/new$| --data-dir=/var/lib/etcd|'" + manifest
		move     = "sed -i 's| mountPath: /var/lib/etcd$| mountPath: /new|; s| path: /var/lib/etcd$| path: /new|'" + manifest
		restart  = distro.RestartCommand + "\n"
	)
	both := fstest.MapFS{"var/lib/etcd/member/snap/db": {}, "new/member/snap/db": {}}
	for name, tc := range map[string]struct {
		known Known
		files fstest.MapFS
		want  string
	}{
		"alone":                  {Known{State: Answers}, both, save + back + restart + save + move + restart},
		"crashes beside peers":   {Known{State: Silent, HasPeers: true}, both, back + restart},
		"serves beside peers":    {Known{State: Answers, HasPeers: true}, both, save + back + "etcdkit node rejoin\n"},
		"has never had a volume": {Known{State: Answers}, fstest.MapFS{}, save + "\netcdkit node restore before-restart.db\n"},
	} {
		f := Facts{Known: tc.known, failure: failure{text: "Was the raft log corrupted, truncated, or lost?"}}
		f.Node = podNode(t, "--data-dir=/new", tc.files)
		r := Judge(f)
		first, got := r.Findings[0], ""
		for _, step := range first.Advice.Flat() {
			got += step.Command + "\n"
		}
		if first.Code != problem.NoVolume || first.Severity != problem.Critical || got != tc.want {
			t.Errorf("%s: got %s with the commands\n%s", name, first.Code, got)
		}
		if r.Advice.String() != first.Advice.String() || r.NeedsData || strings.Contains(r.Why, "lost entries") {
			t.Errorf("%s: its silence is explained with %q and %q", name, r.Why, r.Advice)
		}
	}
	for _, dir := range []string{"/var/lib/etcd", "/var/lib/etcd/new", "/var/lib", "$(DIR)"} {
		if v := podNode(t, "--data-dir="+dir, both).NoVolume; v.Dir != "" {
			t.Errorf("%s: %s", dir, v)
		}
	}
}
