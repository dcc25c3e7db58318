package thisnode

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func commandFailed(err string) string {
	return `E0101 10:00:00.000000 1 run.go:72] "command failed" err=` + strconv.Quote(err)
}

func TestOnlyAnAPIServerThatCannotStartIsAWarning(t *testing.T) {
	t.Parallel()
	const (
		typo    = "Error: unknown flag: --typo"
		noEtcd  = "F0101 10:00:00.000000 1 instance.go:232] Error creating leases: error creating storage factory: context deadline exceeded"
		serving = "I0101 10:00:00.000000 1 secure_serving.go:211] Serving securely"
	)
	noAddress := commandFailed("failed to listen on 10.0.0.1:6443: bind: cannot assign requested address")
	now := time.Date(2027, 1, 4, 5, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		runs   map[int]string // by the count of restarts
		uptime time.Duration
		want   problem.Severity
	}{
		"twice":                      {map[int]string{0: typo, 1: typo}, time.Hour, problem.Warning},
		"only the last log is kept":  {map[int]string{4: typo}, time.Hour, problem.Warning},
		"once":                       {map[int]string{0: serving, 1: typo}, time.Hour, problem.Info},
		"once after many reboots":    {map[int]string{9: typo}, time.Minute, problem.Info},
		"at boot":                    {map[int]string{8: noAddress, 9: noAddress}, time.Minute, problem.Info},
		"while etcd was down":        {map[int]string{8: noEtcd, 9: noEtcd}, time.Hour, problem.Info},
		"it starts after the repair": {map[int]string{8: typo, 9: serving}, time.Hour, ""},
	} {
		files := fstest.MapFS{"proc/stat": {Data: fmt.Appendf(nil, "btime %d\n", now.Add(-tc.uptime).Unix())}}
		for run, text := range tc.runs {
			at := now.Add(time.Duration(run-10) * time.Second).Format(time.RFC3339Nano)
			files[fmt.Sprintf("var/log/pods/kube-system_kube-apiserver-a_01/kube-apiserver/%d.log", run)] = &fstest.MapFile{Data: []byte(at + " stderr F " + text + "\n")}
		}
		var got problem.Severity
		f := Facts{apiCrash: readAPICrash(t.Context(), machinetest.New(t, files), distro.Service{Manager: distro.Kubelet})}
		for _, p := range JudgeDrift(f) {
			got = p.Severity
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAnInvalidEncryptionConfigurationShowsItsCauseAndNoKey(t *testing.T) {
	t.Parallel()
	const key, decoding = "c2VjcmV0IGlzIHNlY3VyZQ", `error decoding encryption provider configuration file "/enc.yaml": `
	for details, want := range map[string]string{
		`resources[0].providers[0].aescbc.keys[0].secret: Invalid value: "REDACTED": secrets must be base64 encoded`: "resources[0].providers[0].aescbc.keys[0].secret: Invalid value: secrets must be base64 encoded",

		decoding + "yaml: line 10: did not find expected key":                                     "line 10: did not find expected key",
		decoding + `strict decoding error: unknown field "resources[0].providers[0].aescbc.kyes"`: "unknown field: resources[0].providers[0].aescbc.kyes",
		decoding + `strict decoding error: unknown field "resources[0].` + key + `"`:              "unknown field",
		decoding + "Object 'Kind' is missing in 'line 1: abc secret: " + key + "'":                "Object 'Kind' is missing",
		"secret: " + key: "file ...",
		`error opening encryption provider configuration file "/enc.yaml": open /enc.yaml: no such file or directory`: "open /enc.yaml: no such file or directory",
		decoding + "Object 'Kind' is missing in 'open /" + key + ": abc'":                                             "Object 'Kind' is missing",
	} {
		got := kubernetesFailure(etcdlog.Run{{Text: commandFailed("error while parsing file: " + details)}})
		if !strings.HasSuffix(got, want) || strings.Contains(got, key[:6]) {
			t.Errorf("got %q, want %q at its end", got, want)
		}
	}
}
