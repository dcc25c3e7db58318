package thisnode

import (
	"fmt"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestUnknownKeysOfTheConfigurationFile(t *testing.T) {
	t.Parallel()
	const ignores, ofK3s = "etcd ignores the unknown key ", `client-transport-security: {client-cert-auth: true}
election-timeout: 5000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
listen-client-http-urls: https://127.0.0.1:2382
log-outputs: [stderr]
socket-options: {reuse-address: true, reuse-port: true}`
	for _, tc := range []struct {
		text        string
		isGenerated bool
		want        string
	}{
		{text: ofK3s},
		{text: "Heartbeat-Interval: 1\ndebug: false\nfeature-gates: a=true\n'password:hunter2':"},
		{text: "hearbeat-interval: 1", want: "warning " + ignores + "hearbeat-interval in its configuration file; did you mean heartbeat-interval?"},
		{text: "peer-key-file: /var/lib/etcd/a", want: "warning " + ignores + "peer-key-file in its configuration file; did you mean peer-transport-security.key-file?"},
		{
			text: "peer-transport-security: {autotls: true}",
			want: "warning " + ignores + "peer-transport-security.autotls in its configuration file; did you mean peer-transport-security.auto-tls?",
		},
		{text: "of-the-future: 1", want: "info " + ignores + "of-the-future in its configuration file"},
		{text: "of-the-future: 1", isGenerated: true},
	} {
		files := fstest.MapFS{"var/lib/etcd/etcd.yml": {Data: []byte("listen-client-urls: http://127.0.0.1:2379\n" + tc.text)}}
		f := Facts{State: Answers, Node: podNode(t, "--config-file=/var/lib/etcd/etcd.yml", files)}
		f.Node.Advice = distro.Advice{OwnsMembers: tc.isGenerated}
		f.Drift.configFile, f.Drift.unknownKeys = f.Node.UnknownKeys(files)
		got := ""
		for _, p := range JudgeDrift(f) {
			got += fmt.Sprint(p.Severity, " ", p.Evidence)
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.text, got, tc.want)
		}
	}
}
