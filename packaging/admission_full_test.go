//go:build full

package packaging_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/kubetest"
)

// strictAdmission refuses Pods that use their node, unless the labels of their namespace
// allow it. This is the default of Talos Linux.
const strictAdmission = `
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: baseline, enforce-version: latest}
`

// An API server must accept the manifests and the Pods of their jobs. It must refuse the
// Pods that use their node in a namespace without the label.
func TestAnAPIServerAdmitsTheJobs(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "admission.yaml")
	if err := os.WriteFile(config, []byte(strictAdmission), 0o600); err != nil {
		t.Fatal(err)
	}
	folders := withArchive(t)
	c := kubetest.Start(t, "--admission-control-config-file="+config)
	c.Kubectl(t, "create namespace unlabelled", "")
	for _, name := range overlays() {
		c.Kubectl(t, "apply -k "+filepath.Join(folders, "namespace"), "")
		strict := !strings.HasPrefix(name, "openshift") // it needs a deprecated label of nodes
		c.Kubectl(t, fmt.Sprintf("apply --warnings-as-errors=%t -k %s", strict, filepath.Join(folders, name)), "")
		c.Kubectl(t, "wait --for=create --timeout=90s serviceaccount/default -n unlabelled", "")
		c.Kubectl(t, "wait --for=create --timeout=90s serviceaccount/default -n etcdkit", "")
		checkAdmission(t, c, name)
		c.Kubectl(t, "delete --timeout=90s -k "+filepath.Join(folders, name), "")
	}
}

// checkAdmission creates the Pod of each job in the namespace etcdkit, and in one without
// labels.
func checkAdmission(t *testing.T, c *kubetest.ControlPlane, folder string) {
	t.Helper()
	type template struct {
		Spec map[string]any `json:"spec"`
	}
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Spec     struct {
				JobTemplate struct {
					Spec struct{ Template template }
				}
				Template template
			}
		}
	}
	if err := json.Unmarshal([]byte(c.Kubectl(t, "get cronjobs,jobs,deployments -n etcdkit -o json", "")), &list); err != nil {
		t.Fatal(err)
	}
	refused := 0
	for _, job := range list.Items {
		spec := job.Spec.Template.Spec
		if spec == nil {
			spec = job.Spec.JobTemplate.Spec.Template.Spec
		}
		pod, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": map[string]any{"name": "x"}, "spec": spec})
		if err != nil {
			t.Fatal(err)
		}
		c.Kubectl(t, "create --dry-run=server -n etcdkit -f -", string(pod))
		_, err = c.Shell(t.Context(), "kubectl create --dry-run=server -n unlabelled -f -", string(pod))
		if usesNode := spec["hostNetwork"] == true || spec["hostPID"] == true; usesNode != (err != nil && strings.Contains(err.Error(), "violates PodSecurity")) {
			t.Errorf("%s: the Pod of %s uses its node: %t; without the label: %v", folder, job.Metadata.Name, usesNode, err)
		}
		if err != nil {
			refused++
		}
	}
	if refused == 0 {
		t.Errorf("%s: no Pod of %d jobs needs the label", folder, len(list.Items))
	}
	t.Logf("%s: the API server admits %d jobs; %d need the label", folder, len(list.Items), refused)
}

// The guide must neither read the log of a job too early, nor keep waiting for a job that has failed.
func TestTheGuideWaitsUntilAJobHasEnded(t *testing.T) {
	t.Parallel()
	wait := regexp.MustCompile(`kubectl .* wait .* job/etcd-disk-check`).FindString(read(t, "../docs/kubernetes.md"))
	c, folders := kubetest.Start(t), withArchive(t)
	c.Kubectl(t, "apply -k "+filepath.Join(folders, "namespace"), "")
	c.Kubectl(t, "apply -k "+filepath.Join(folders, "disk"), "")
	if _, err := c.Shell(t.Context(), wait+" --timeout=3s", ""); err == nil || !strings.Contains(err.Error(), "timed out") {
		t.Errorf("%s, before the job has started: %v", wait, err)
	}
	c.Kubectl(t, `-n etcdkit patch job etcd-disk-check -p '{"spec":{"activeDeadlineSeconds":1}}'`, "")
	_, err := c.Shell(t.Context(), wait+" --timeout=90s", "")
	fail(t, err)
}
