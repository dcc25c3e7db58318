package kube_test

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

const describedSecret = `"kind":"Secret","metadata":{"name":"s","namespace":"default","uid":"2","labels":{"a.b":"c"},` +
	`"annotations":{"copy":"HIDDEN"}},"data":{"k":"SElEREVO"}`

// describedObjects returns the fields of objects by their keys. Those called unrelated belong to no described object.
func describedObjects() map[string]string {
	const event = `"kind":"Event","metadata":{"name":"e"},"involvedObject":{"kind":"Secret","namespace":"default","name":"s","uid":`
	const owned = `"kind":"ReplicaSet","metadata":{"ownerReferences":[{"kind":"Deployment","name":"web","uid":`
	return map[string]string{
		"namespaces/default":           `"kind":"Namespace","metadata":{"name":"default"}`,
		"namespaces/stuck":             `"kind":"Namespace","metadata":{"name":"stuck","deletionTimestamp":"2020-01-01T00:00:00Z"}`,
		"configmaps/stuck/plain":       `"kind":"ConfigMap"`,
		"a.io/boxes/stuck/held":        `"kind":"Box","metadata":{"finalizers":["a.io/clean-up"]}`,
		"secrets/default/s":            describedSecret,
		"secrets/default/s-unrelated":  `"kind":"Secret"`,
		"configmaps/default/misplaced": describedSecret,
		"a.io/boxes/default/b":         `"kind":"Box","spec":{"inner":{` + describedSecret + `}}`,
		"minions/n":                    `"kind":"Node","status":{"allocatable":{"cpu":"2","memory":"1Gi"},"conditions":[{"type":"Ready","status":"False","reason":"Down"}]}`,
		"pods/default/p-1": `"kind":"Pod","spec":{"nodeName":"n","hostNetwork":true,"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"data"}}],` +
			`"initContainers":[{"name":"side","restartPolicy":"Always","resources":{"requests":{"cpu":"100m","memory":"56Mi"}}},` +
			`{"name":"init","resources":{"requests":{"cpu":"900m"}}}],"containers":[{"name":"c","resources":{"requests":{"cpu":"250m","memory":"200Mi"}},` +
			`"env":[{"name":"K","valueFrom":{"secretKeyRef":{"name":"s","key":"k"}}}]}]},"status":{"containerStatuses":[{"name":"c","restartCount":7,` +
			`"state":{"waiting":{"reason":"CrashLoopBackOff"}},"lastState":{"terminated":{"reason":"OOMKilled","exitCode":137}}}]}`,
		"pods/default/unrelated":              `"kind":"Pod","spec":{"nodeName":"n"},"status":{"phase":"Succeeded"}`,
		"pods/other/unrelated":                `"kind":"Pod","spec":{"nodeName":"n2"}`,
		"persistentvolumeclaims/default/data": `"kind":"PersistentVolumeClaim"`,
		"deployments/default/web":             `"kind":"Deployment","metadata":{"uid":"4"}`,
		"replicasets/default/web-1":           owned + `"4"}]}`,
		"replicasets/default/unrelated":       owned + `"3"}]}`,
		"services/specs/default/new":          `"kind":"Service"`,
		"services/specs/default/old":          `"kind":"Service"`,
		"services/endpoints/default/old":      `"kind":"Endpoints","metadata":{"name":"old"},"subsets":[{"notReadyAddresses":[{"ip":"10.0.0.2"}],"ports":[{"port":80}]}]`,
		"endpointslices/default/x":            `"kind":"EndpointSlice","metadata":{"labels":{"kubernetes.io/service-name":"new"}},"endpoints":[{"addresses":["10.0.0.1"]}]`,
		"roles/default/r":                     `"kind":"Role","rules":[{"apiGroups":["apps"],"resources":["deployments/scale"],"verbs":["get","patch"]}]`,
		"ingress/default/i":                   `"kind":"Ingress","spec":{"rules":[{"http":{"paths":[{"path":"/","backend":{"service":{"name":"new","port":{"number":80}}}}]}}]}`,
		"events/default/old":                  event + `"1"},"message":"unrelated"`,
		"events/default/a":                    event + `"2"},"message":"was renewed","count":3,"lastTimestamp":"2020-01-02T00:00:00Z"`,
		"events/default/b":                    event + `"2"},"message":"was issued","lastTimestamp":"2020-01-01T00:00:00Z"`,
	}
}

func showsSecret(text string) bool {
	return strings.Contains(text, "SElEREVO") || strings.Contains(text, "HIDDEN")
}

// Selectors and paths see only the masked object. Otherwise a selector could confirm a guess of a secret.
func TestDescribeAndFieldSelectorsKeepSecrets(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	for key, fields := range describedObjects() {
		if _, err := client.Put(t.Context(), "/registry/"+key, `{"apiVersion":"v1",`+fields+`}`); err != nil {
			t.Fatal(err)
		}
	}
	flags := " --etcd-prefix /registry --command-timeout " + clitest.Patience + " --endpoints " + endpoint + " "
	for line, want := range map[string]string{ // texts in their order
		"describe pod p":               "Status: CrashLoopBackOff|Last State: Terminated\n Reason: OOMKilled\n Exit Code: 137|K=<key k of Secret s>|Host Network: true",
		"describe namespace stuck":     "Remaining objects:|boxes.a.io held - a.io/clean-up\n configmaps plain - <none>\n",
		"describe node n":              "Ready False - Down|default p-1 CrashLoopBackOff|cpu 1000m (50%)|memory 256Mi (25%)",
		"describe deploy/web":          "ReplicaSets:|web-1",
		"describe svc":                 "Name: new|10.0.0.1 - True|Name: old|10.0.0.2 80 False",
		"describe pvc":                 "Used By:|p-1",
		"describe roles,ing":           "deployments.apps/scale - get, patch|* / - new:80",
		"describe secret s":            "copy: <6 bytes>|not encrypted|was issued|(x3) - was renewed",
		"describe cm,boxes":            "k: <6 bytes>|k: <6 bytes>",
		"describe /registry/minions/n": "p-1|Key: /registry/minions/n\n",
		"describe secrets --field-selector metadata.labels.a.b=c,immutable=false": "k: <",
		"get secrets --field-selector data.k=SElEREVO":                            "no objects match --field-selector (checked 2 objects in namespace default)",
		"get jobs -l a=b":                                  "no objects found in namespace default",
		"get secret s -L a.b,copy --show-kind":             "A.B COPY|secret/s| c",
		"get events --field-selector involvedObject.uid=2": "was issued|was renewed",
	} {
		code, out, errs := clitest.Run(t, strings.Fields("etcdkit kube "+line+flags)...)
		rest, found := squeeze(out+errs), true
		for text := range strings.SplitSeq(want, "|") {
			_, rest, found = strings.Cut(rest, text)
		}
		if code != 0 || !found || showsSecret(out+errs) || strings.Contains(out, "unrelated") {
			t.Errorf("%s: exit code %d, want %q in\n%s%s", line, code, want, out, errs)
		}
	}
	complete := func(typed string) string {
		_, out, _ := clitest.Run(t, strings.Fields("etcdkit __complete kube get secrets"+flags+typed)...)
		return out
	}
	for typed, want := range map[string]string{"-l a.b=": "a.b=c", "--field-selector meta": "metadata.name=", "--field-selector metadata.uid==": "metadata.uid==2"} {
		etcdtest.Until(t, "the offer "+want, func(context.Context) bool { return strings.Contains(complete(typed), want) })
	}
	if showsSecret(complete("--field-selector data.k=") + complete("--field-selector metadata.annotations.copy=")) {
		t.Error("completion offers the value of a Secret")
	}
}

func TestDecryptedSecretsStayMasked(t *testing.T) {
	t.Parallel()
	const etcdKey = "/registry/secrets/default/s"
	keys, config := sample.Keys(1), filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(config, sample.EncryptionConfig(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		key             sample.Key
		fields, etcdKey string
		code            int
		want            string
	}{
		"aescbc":             {keys[0], describedSecret, "", 0, "k: <6 bytes>"},
		"aesgcm":             {keys[1], describedSecret, etcdKey, 0, "k: <6 bytes>"},
		"aesgcm without key": {keys[1], describedSecret, "", 4, "--etcd-key"},
		"another kind":       {keys[0], `"kind":"Box","data":{"k":"HIDDEN"}`, "", 4, "does not belong"},
		"damaged":            {keys[0], `"kind":"Secret","data":HIDDEN`, "", 4, "decode"},
	} {
		sealed, err := tc.key.Seal([]byte(etcdKey), []byte(`{"apiVersion":"v1",`+tc.fields+`}`), rand.New(rand.NewPCG(1, 1)))
		if err != nil {
			t.Fatal(err)
		}
		code, out, errs := clitest.KubeRun(t, string(sealed), "decode", "--encryption-config", config, "--etcd-key", tc.etcdKey)
		if code != tc.code || !strings.Contains(out+errs, tc.want) || showsSecret(out+errs) {
			t.Errorf("%s: exit code %d, want %d and %q in\n%s%s", name, code, tc.code, tc.want, out, errs)
		}
	}
}
