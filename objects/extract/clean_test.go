package extract

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// ports is the metadata of a Service whose node port 30001 was chosen by a person.
const ports = `,"managedFields":[{"manager":"kubectl","operation":"Update","fieldsType":"FieldsV1",
	"fieldsV1":{"f:spec":{"f:ports":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{".":{},"f:nodePort":{}},"k:{\"port\":81,\"protocol\":\"TCP\"}":{"f:port":{}}}}}}]`

// cleanRow is an object as it is stored and as it is written. Its name is a row of the
// table in docs/reference/extract.md.
type cleanRow struct{ key, in, want string }

func cleanRows() map[string]cleanRow {
	return map[string]cleanRow{
		"all kinds": {
			"configmaps/a/x", object("v1", "ConfigMap", "a", "x", `,"uid":"u","resourceVersion":"3","generation":2,"creationTimestamp":"2026-01-01T00:00:00Z",
				"selfLink":"/x","deletionTimestamp":"2026-01-01T00:00:00Z","deletionGracePeriodSeconds":0,"managedFields":[],"labels":{"l":"1"},
				"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"{}"},"ownerReferences":[{"kind":"Widget","name":"w","uid":"w"}],
				"finalizers":["foregroundDeletion","example.com/mine"]`, `,"data":{"a":"b"},"binaryData":null`),
			`{"apiVersion":"v1","data":{"a":"b"},"kind":"ConfigMap","metadata":{"finalizers":["example.com/mine"],"labels":{"l":"1"},"name":"x","namespace":"a"}}`,
		},
		"Namespace": {
			"namespaces/a", object("v1", "Namespace", "", "a", "", `,"spec":{"finalizers":["kubernetes"]},"status":{"phase":"Terminating"}`),
			`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"a"}}`,
		},
		"Service": {
			"services/specs/a/x", object("v1", "Service", "a", "x", ports, `,"spec":{"clusterIP":"10.0.0.1","clusterIPs":["10.0.0.1"],"healthCheckNodePort":30005,
				"ports":[{"port":80,"protocol":"TCP","nodePort":30001},{"port":81,"nodePort":30002}]}`),
			`{"apiVersion":"v1","kind":"Service","metadata":{"name":"x","namespace":"a"},"spec":{"ports":[{"nodePort":30001,"port":80,"protocol":"TCP"},{"port":81}]}}`,
		},
		"Service with a chosen address": {
			"services/specs/a/x", object("v1", "Service", "a", "x", `,"managedFields":[{"fieldsV1":{"f:spec":{"f:clusterIP":{}}}}]`,
				`,"spec":{"clusterIP":"10.0.0.9","clusterIPs":["10.0.0.9","fd00::1"]}`),
			`{"apiVersion":"v1","kind":"Service","metadata":{"name":"x","namespace":"a"},"spec":{"clusterIP":"10.0.0.9"}}`,
		},
		"headless Service": {
			"services/specs/a/x", object("v1", "Service", "a", "x", "", `,"spec":{"clusterIP":"None","clusterIPs":["None"]}`),
			`{"apiVersion":"v1","kind":"Service","metadata":{"name":"x","namespace":"a"},"spec":{"clusterIP":"None","clusterIPs":["None"]}}`,
		},
		"Pod": {
			"pods/a/x", object("v1", "Pod", "a", "x", "", `,"spec":{"nodeName":"n1","priority":0,"preemptionPolicy":"PreemptLowerPriority","serviceAccountName":"default",
				"volumes":[{"name":"data","emptyDir":{}},{"name":"kube-api-access-x1x2x","projected":{}},{"name":"default-token-abcde","secret":{"secretName":"s"}}],
				"containers":[{"name":"c","volumeMounts":[{"name":"kube-api-access-x1x2x","mountPath":"/t"}]},
				{"name":"d","volumeMounts":[{"name":"data","mountPath":"/d"},{"name":"default-token-abcde","mountPath":"/t"}]}]}`),
			`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x","namespace":"a"},"spec":{"containers":[{"name":"c"},` +
				`{"name":"d","volumeMounts":[{"mountPath":"/d","name":"data"}]}],"serviceAccountName":"default","volumes":[{"emptyDir":{},"name":"data"}]}}`,
		},
		"Job": {
			"jobs/a/x", object("batch/v1", "Job", "a", "x", `,"labels":{"job-name":"x","app":"y"}`, `,"spec":{"selector":{"matchLabels":{"controller-uid":"u"}},
				"template":{"metadata":{"labels":{"controller-uid":"u","batch.kubernetes.io/controller-uid":"u","job-name":"x","batch.kubernetes.io/job-name":"x"}},"spec":{"restartPolicy":"Never"}}}`),
			`{"apiVersion":"batch/v1","kind":"Job","metadata":{"labels":{"app":"y"},"name":"x","namespace":"a"},"spec":{"template":{"spec":{"restartPolicy":"Never"}}}}`,
		},
		"Job with manualSelector": {
			"jobs/a/x", object("batch/v1", "Job", "a", "x", "", `,"spec":{"manualSelector":true,"selector":{"matchLabels":{"a":"b"}}}`),
			`{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"x","namespace":"a"},"spec":{"manualSelector":true,"selector":{"matchLabels":{"a":"b"}}}}`,
		},
		"ClusterRole with an aggregation rule": {
			"clusterroles/x", object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "x", "", `,"rules":[{"verbs":["get"]}],"aggregationRule":{"clusterRoleSelectors":[{}]}`),
			`{"aggregationRule":{"clusterRoleSelectors":[{}]},"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"x"}}`,
		},
		"ServiceAccount": {
			"serviceaccounts/a/x", object("v1", "ServiceAccount", "a", "x", "", `,"secrets":[{"name":"x-token-12345"}],"imagePullSecrets":[{"name":"p"}]`),
			`{"apiVersion":"v1","imagePullSecrets":[{"name":"p"}],"kind":"ServiceAccount","metadata":{"name":"x","namespace":"a"}}`,
		},
		"token Secret": {
			"secrets/a/x", object("v1", "Secret", "a", "x", `,"annotations":{"kubernetes.io/service-account.name":"s","kubernetes.io/service-account.uid":"u"}`,
				`,"data":{"token":"eA=="},"type":"kubernetes.io/service-account-token"`),
			`{"apiVersion":"v1","kind":"Secret","metadata":{"annotations":{"kubernetes.io/service-account.name":"s"},"name":"x","namespace":"a"},"type":"kubernetes.io/service-account-token"}`,
		},
		"PersistentVolumeClaim": {
			"persistentvolumeclaims/a/x", object("v1", "PersistentVolumeClaim", "a", "x",
				`,"annotations":{"pv.kubernetes.io/bind-completed":"yes","pv.kubernetes.io/bound-by-controller":"yes"},"finalizers":["kubernetes.io/pvc-protection"]`,
				`,"spec":{"volumeName":"v"},"status":{"phase":"Bound"}`),
			`{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"x","namespace":"a"},"spec":{"volumeName":"v"}}`,
		},
		"PersistentVolume": {
			"persistentvolumes/v", object("v1", "PersistentVolume", "", "v", `,"annotations":{"pv.kubernetes.io/provisioned-by":"p","pv.kubernetes.io/bound-by-controller":"yes"}`,
				`,"spec":{"claimRef":{"namespace":"a","name":"x","uid":"u","resourceVersion":"5"},"hostPath":{"path":"/d"}}`),
			`{"apiVersion":"v1","kind":"PersistentVolume","metadata":{"annotations":{"pv.kubernetes.io/provisioned-by":"p"},"name":"v"},"spec":{"claimRef":{"name":"x","namespace":"a"},"hostPath":{"path":"/d"}}}`,
		},
		"CustomResourceDefinition": {
			"apiextensions.k8s.io/customresourcedefinitions/ws.e.com", `{"apiVersion":"apiextensions.k8s.io/v1beta1","kind":"CustomResourceDefinition","metadata":{"name":"ws.e.com"},
				"spec":{"group":"e.com","version":"v1","names":{"plural":"ws","kind":"W"},"preserveUnknownFields":false,"validation":{"openAPIV3Schema":{"type":"object"}},
				"subresources":{"status":{}},"additionalPrinterColumns":[{"name":"A","type":"string","JSONPath":".a"}],
				"conversion":{"strategy":"Webhook","webhookClientConfig":{"url":"u"},"conversionReviewVersions":["v1"]}},"status":{"storedVersions":["v1"]}}`,
			`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"ws.e.com"},"spec":{` +
				`"conversion":{"strategy":"Webhook","webhook":{"clientConfig":{"url":"u"},"conversionReviewVersions":["v1"]}},"group":"e.com","names":{"kind":"W","plural":"ws"},` +
				`"versions":[{"additionalPrinterColumns":[{"jsonPath":".a","name":"A","type":"string"}],"name":"v1","schema":{"openAPIV3Schema":{"type":"object"}},"served":true,"storage":true,"subresources":{"status":{}}}]}}`,
		},
		"old API version": {
			"cronjobs/a/x", object("batch/v1beta1", "CronJob", "a", "x", "", `,"spec":{"schedule":"* * * * *"}`),
			`{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"x","namespace":"a"},"spec":{"schedule":"* * * * *"}}`,
		},
	}
}

func TestClean(t *testing.T) {
	t.Parallel()
	for name, tc := range cleanRows() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files, report := extracted(t, memory{tc.key: tc.in}, Options{Clean: true, IncludeSecrets: true})
			if len(files) != 1 {
				t.Fatalf("wrote %v, want one object; incomplete: %v", files, report.Incomplete)
			}
			for _, got := range files {
				if got != tc.want {
					t.Errorf("got\n%s\nwant\n%s", got, tc.want)
				}
			}
		})
	}
}

// Every row of the table in the guide is tested, and every test has a row.
func TestTheTableInTheGuideIsTested(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/reference/extract.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(guide), "| Kind |")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := cleanRows()
	found := 0
	for _, row := range regexp.MustCompile(`(?m)^\| (\w[^|]*) \|`).FindAllStringSubmatch(table, -1) {
		if _, ok := rows[row[1]]; !ok {
			t.Errorf("no test for the row %q", row[1])
		}
		found++
	}
	if found != len(rows) {
		t.Errorf("the table has %d rows, want %d", found, len(rows))
	}
}

func TestObjectsThatCannotBeApplied(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ key, in, reason string }{
		"a removed kind":      {"podsecuritypolicy/x", object("policy/v1beta1", "PodSecurityPolicy", "", "x", "", ""), "no longer serves policy/v1beta1"},
		"another schema":      {"ingress/a/x", object("networking.k8s.io/v1beta1", "Ingress", "a", "x", "", `,"spec":{"backend":{"serviceName":"s"}}`), "no longer serves networking.k8s.io/v1beta1"},
		"no definition":       {"example.com/widgets/a/x", object("example.com/v1", "Widget", "a", "x", "", ""), "no CustomResourceDefinition"},
		"another name":        {"configmaps/a/x", object("v1", "ConfigMap", "a", "y", "", ""), "does not belong to its key"},
		"another namespace":   {"configmaps/a/x", object("v1", "ConfigMap", "kube-system", "x", "", ""), "does not belong to its key"},
		"another kind":        {"configmaps/a/x", object("v1", "ServiceAccount", "a", "x", "", ""), "does not belong to its key"},
		"two names":           {"configmaps/a/x", object("v1", "ConfigMap", "a", "x", `,"name":"y"`, ""), "does not belong to its key"},
		"damaged":             {"configmaps/a/x", "k8s\x00MARKER", "protobuf"},
		"encrypted":           {"secrets/a/x", "k8s:enc:aescbc:v1:key1:" + strings.Repeat("x", 32), "encrypted by aescbc with key key1"},
		"a secret in another": {"configmaps/a/x", object("v1", "ConfigMap", "a", "x", "", `,"extra":{"kind":"Secret","data":{"a":"MARKER"}}`), "it contains secrets"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files, report := extracted(t, memory{tc.key: tc.in}, Options{Clean: true})
			if len(files) != 0 || len(report.Incomplete) != 1 || !strings.Contains(report.Incomplete[0].Reason, tc.reason) || strings.Contains(report.Incomplete[0].Reason, "MARKER") {
				t.Errorf("wrote %v, incomplete: %v; want a reason with %q", files, report.Incomplete, tc.reason)
			}
		})
	}
}

func TestNewVolumes(t *testing.T) {
	t.Parallel()
	rows := cleanRows()
	claim, volume := rows["PersistentVolumeClaim"], rows["PersistentVolume"]
	files, report := extracted(t, memory{claim.key: claim.in, volume.key: volume.in}, Options{Clean: true, NewVolumes: true})
	got := files["10-a/30-persistentvolumeclaims-x.yaml"]
	if len(files) != 1 || strings.Contains(got, "volumeName") || len(report.EmptyClaims) != 1 || report.EmptyClaims[0] != "a/x" {
		t.Errorf("wrote %v, report %+v", files, report)
	}
}
