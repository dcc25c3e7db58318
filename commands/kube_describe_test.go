package commands_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

func TestDescribeAndFieldSelectorsKeepSecrets(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	const event = `"kind":"Event","metadata":{"name":"e"},"involvedObject":{"kind":"Secret","namespace":"default","name":"s","uid":`
	for key, fields := range map[string]string{
		"namespaces/default": `"kind":"Namespace","metadata":{"name":"default"}`,
		"secrets/default/s":  `"kind":"Secret","metadata":{"name":"s","namespace":"default","uid":"2","labels":{"a.b":"c"}},"data":{"k":"SElEREVO"}`,
		"pods/default/p": `"kind":"Pod","metadata":{"name":"p"},"status":{"containerStatuses":[{"name":"c","restartCount":7,` +
			`"state":{"waiting":{"reason":"CrashLoopBackOff"}},"lastState":{"terminated":{"reason":"OOMKilled","exitCode":137}}}]}`,
		"events/default/old": event + `"1"},"message":"of its predecessor"`,
		"events/default/new": event + `"2"},"message":"was renewed","count":3`,
	} {
		if _, err := client.Put(t.Context(), "/registry/"+key, `{"apiVersion":"v1",`+fields+`}`); err != nil {
			t.Fatal(err)
		}
	}
	for line, want := range map[string]string{
		"describe pod p":                       "state: waiting, CrashLoopBackOff\n last state: terminated, OOMKilled, exit code 137\n restarts: 7\n",
		"describe pods":                        "status: CrashLoopBackOff\n restarts: 7\n",
		"describe secret s":                    "(x3)\n was renewed",
		"describe /registry/secrets/default/s": "key: /registry/secrets/default/s\n",
		"describe secrets --field-selector metadata.labels.a.b=c,immutable=false": "k: <",
		"get secrets --field-selector data.k=SElEREVO":                            "no objects found",
	} {
		code, out, errs := run(t, strings.Fields("etcdkit kube "+line+" --etcd-prefix /registry --command-timeout "+patience+" --endpoints "+endpoint)...)
		if code != 0 || !strings.Contains(squeeze(out+errs), want) || strings.Contains(out, "SElEREVO") || strings.Contains(out, "predecessor") {
			t.Errorf("%s: exit code %d, want %q in\n%s%s", line, code, want, out, errs)
		}
	}
}
