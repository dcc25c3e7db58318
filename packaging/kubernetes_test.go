package packaging_test

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/test/support/commandstest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// manifest is the part of a Kubernetes object that the tests check.
type manifest struct {
	Kind     string
	Metadata struct {
		Name, Namespace string
		Labels          map[string]string
	}
	Spec struct {
		ConcurrencyPolicy string             `yaml:"concurrencyPolicy"`
		JobTemplate       struct{ Spec job } `yaml:"jobTemplate"`
		Template          struct{ Spec pod }
	} `yaml:"spec"`
}

type job struct{ Template struct{ Spec pod } }

type pod struct {
	HostNetwork                  bool  `yaml:"hostNetwork"`
	HostPID                      bool  `yaml:"hostPID"`
	AutomountServiceAccountToken *bool `yaml:"automountServiceAccountToken"`
	Tolerations                  []struct{ Key, Operator string }
	SecurityContext              struct {
		RunAsUser       int                   `yaml:"runAsUser"`
		SeccompProfile  struct{ Type string } `yaml:"seccompProfile"`
		AppArmorProfile struct{ Type string } `yaml:"appArmorProfile"`
	} `yaml:"securityContext"`
	Affinity struct {
		Node struct {
			Required struct {
				Terms []struct {
					Match []struct{ Key string } `yaml:"matchExpressions"`
				} `yaml:"nodeSelectorTerms"`
			} `yaml:"requiredDuringSchedulingIgnoredDuringExecution"`
		} `yaml:"nodeAffinity"`
	}
	Containers []container
	Volumes    []struct {
		Name     string
		HostPath *struct{ Path, Type string } `yaml:"hostPath"`
	}
}

type container struct {
	Image           string
	Args            []string
	Env             []struct{ Name, Value string }
	SecurityContext struct {
		AllowPrivilegeEscalation *bool `yaml:"allowPrivilegeEscalation"`
		ReadOnlyRootFilesystem   bool  `yaml:"readOnlyRootFilesystem"`
		Privileged               bool
		Capabilities             struct{ Drop, Add []string }
	} `yaml:"securityContext"`
	VolumeMounts []struct {
		Name     string
		ReadOnly bool `yaml:"readOnly"`
	} `yaml:"volumeMounts"`
}

func manifests(t *testing.T, text string) []manifest {
	t.Helper()
	var all []manifest
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var m manifest
		err := d.Decode(&m)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, m)
	}
}

func TestJobsHaveNoMoreRightsThanTheyNeed(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("kubernetes/*/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, path := range files {
		for _, m := range manifests(t, read(t, path)) {
			checked += checkJob(t, path, m)
		}
	}
	if checked != 10 {
		t.Errorf("checked %d jobs, want 10", checked)
	}
}

// overlays returns the folders that a user applies. withArchive makes those that end with -archive.
func overlays() []string {
	names := []string{"disk"}
	for _, name := range []string{"kubeadm", "k3s", "rke2", "talos", "openshift"} {
		names = append(names, name, name+"-archive")
	}
	return names
}

// withArchive copies the folders of manifests. As the guide says, it sets a version, and adds
// the archive and the defragmentation to a copy of each distribution.
func withArchive(t *testing.T) string {
	t.Helper()
	folders := t.TempDir()
	fail(t, os.CopyFS(folders, os.DirFS("kubernetes")))
	base := filepath.Join(folders, "base/kustomization.yaml")
	fail(t, os.WriteFile(base, []byte(strings.Replace(read(t, base), "newTag: latest", "newTag: v1.2.3", 1)), 0o644))
	for _, name := range overlays() {
		if distribution, ok := strings.CutSuffix(name, "-archive"); ok {
			fail(t, os.CopyFS(filepath.Join(folders, name), os.DirFS("kubernetes/"+distribution)))
			file := filepath.Join(folders, name, "kustomization.yaml")
			fail(t, os.WriteFile(file, []byte(read(t, file)+"components: [../archive, ../defrag]\n"), 0o644))
		}
	}
	return folders
}

// buildOverlay returns the objects of a folder. Kustomize warns of deprecated fields.
func buildOverlay(t *testing.T, kustomize, folder string) []manifest {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), kustomize, "build", folder)
	var warnings strings.Builder
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("%v\n%s", err, warnings.String())
	}
	return manifests(t, string(out))
}

// runsOn reports whether the pod can run on a node that has only this role.
func (p pod) runsOn(role string) bool {
	terms := p.Affinity.Node.Required.Terms
	for _, term := range terms {
		if len(term.Match) == 1 && term.Match[0].Key == "node-role.kubernetes.io/"+role {
			return true
		}
	}
	return len(terms) == 0
}

// Backups contain all Secrets, so no job runs on a worker.
func TestLongJobsRunWhereTheirDistributionHasEtcd(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	kustomize, folders := tool(t, "kustomize"), withArchive(t)
	for name, role := range map[string]string{"kubeadm": "control-plane", "talos": "control-plane", "k3s": "etcd", "rke2": "etcd", "openshift": "master"} {
		pods := map[string]pod{}
		for _, m := range buildOverlay(t, kustomize, filepath.Join(folders, name+"-archive")) {
			switch m.Kind {
			case "CronJob":
				pods[m.Metadata.Name] = m.Spec.JobTemplate.Spec.Template.Spec
			case "Deployment":
				pods[m.Metadata.Name] = m.Spec.Template.Spec
			}
		}
		for job, p := range pods {
			if p.runsOn("worker") || (p.HostNetwork && (!p.runsOn(role) || (role == "etcd" && p.runsOn("control-plane")))) {
				t.Errorf("%s: %s runs on the wrong nodes: %+v", name, job, p.Affinity)
			}
			args := p.Containers[0].Args
			if i := slices.Index(args, "--metrics-file"); i >= 0 &&
				!strings.Contains(read(t, "prometheus/rules.yaml"), "?"+strings.Replace(filepath.Base(args[i+1]), ".", "[.]", 1)) {
				t.Errorf("%s: the alerts do not know that %s moves between nodes", name, args[i+1])
			}
		}
		scan, defrag := pods["etcd-secrets-scan"], pods["etcd-defrag"]
		defrag.Containers[0].Args = scan.Containers[0].Args
		if !reflect.DeepEqual(defrag, scan) {
			t.Errorf("%s: the pods of the defragmentation and the scan differ:\n%+v\n%+v", name, defrag, scan)
		}
		backup, archive := pods["etcd-backup"], pods["etcd-archive"]
		archive.Containers[0].Args = backup.Containers[0].Args
		if !reflect.DeepEqual(archive, backup) {
			t.Errorf("%s: the pods of the archive and the backup differ:\n%+v\n%+v", name, archive, backup)
		}
	}
}

// The patches for each distribution must keep the rules, too.
func TestLongKustomizedJobsHaveNoMoreRightsThanTheyNeed(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	kustomize, folders := tool(t, "kustomize"), withArchive(t)
	for _, name := range overlays() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checked, privileged := 0, false
			for _, m := range buildOverlay(t, kustomize, filepath.Join(folders, name)) {
				checked += checkJob(t, m.Metadata.Name, m)
				if m.Kind == "Namespace" {
					privileged = m.Metadata.Labels["pod-security.kubernetes.io/enforce"] == "privileged"
				} else if m.Metadata.Namespace != "etcdkit" {
					t.Errorf("%s %s is in namespace %q", m.Kind, m.Metadata.Name, m.Metadata.Namespace)
				}
			}
			// Deleting the disk job must not delete the namespace of the other jobs.
			if checked == 0 || privileged == (name == "disk") {
				t.Errorf("%d jobs; contains a namespace that admits them: %t", checked, privileged)
			}
		})
	}
}

// checkJob checks a CronJob or Job and returns 1. It returns 0 for other kinds.
func checkJob(t *testing.T, where string, m manifest) int {
	t.Helper()
	spec := m.Spec.Template.Spec
	switch m.Kind {
	case "CronJob":
		spec = m.Spec.JobTemplate.Spec.Template.Spec
		if m.Spec.ConcurrencyPolicy != "Forbid" {
			t.Errorf("%s: concurrencyPolicy is %q", where, m.Spec.ConcurrencyPolicy)
		}
	case "Job", "Deployment":
	default:
		return 0
	}
	if len(spec.Containers) != 1 {
		t.Errorf("%s has %d containers", where, len(spec.Containers))
		return 1
	}
	if spec.AutomountServiceAccountToken == nil || *spec.AutomountServiceAccountToken {
		t.Errorf("%s gets a token for the API server", where)
	}
	checkPod(t, where, spec)
	checkContainer(t, where, spec)
	commandstest.CheckLine(t, spec.Containers[0].Args)
	return 1
}

// checkPod checks that only pods that use the node run as root.
func checkPod(t *testing.T, where string, spec pod) {
	t.Helper()
	usesNode := spec.HostNetwork || spec.HostPID
	for _, v := range spec.Volumes {
		usesNode = usesNode || v.HostPath != nil
	}
	if root := spec.SecurityContext.RunAsUser == 0; root && !usesNode {
		t.Errorf("%s runs as root, but uses nothing of the node", where)
	}
	tolerated := slices.ContainsFunc(spec.Tolerations, func(t struct{ Key, Operator string }) bool {
		return t.Operator == "Exists" && (t.Key == "" || t.Key == "node-role.kubernetes.io/control-plane")
	})
	if usesNode && !tolerated {
		t.Errorf("%s cannot run on a control-plane node", where)
	}
	if spec.SecurityContext.SeccompProfile.Type != "RuntimeDefault" {
		t.Errorf("%s has no seccomp profile", where)
	}
	if isUnconfined := spec.SecurityContext.AppArmorProfile.Type == "Unconfined"; isUnconfined != spec.HostPID {
		t.Errorf("%s: a job must run without AppArmor exactly if it inspects the processes of the node", where)
	}
	if spec.HostPID && !spec.HostNetwork {
		t.Errorf("%s sees the processes of the node, but not their ports", where)
	}
}

func checkContainer(t *testing.T, where string, spec pod) {
	t.Helper()
	c := spec.Containers[0]
	security := c.SecurityContext
	if !security.ReadOnlyRootFilesystem || security.Privileged || security.AllowPrivilegeEscalation == nil || *security.AllowPrivilegeEscalation {
		t.Errorf("%s: the container is not restricted: %+v", where, security)
	}
	allowed := []string{}
	for _, v := range spec.Volumes {
		if v.HostPath != nil && strings.HasPrefix(v.HostPath.Path, "/var/lib/rancher/rke2/") {
			allowed = []string{"DAC_OVERRIDE"} // with a CIS profile, the CA belongs to the user etcd
		}
	}
	if spec.HostPID {
		allowed = []string{"DAC_OVERRIDE", "SYS_PTRACE"} // show the open files of other users
	}
	if !slices.Equal(security.Capabilities.Drop, []string{"ALL"}) || !slices.Equal(append([]string{}, security.Capabilities.Add...), allowed) {
		t.Errorf("%s: capabilities %+v", where, security.Capabilities)
	}
	for _, mount := range c.VolumeMounts {
		if mount.Name == "certificates" && !mount.ReadOnly {
			t.Errorf("%s can change the certificates of etcd", where)
		}
	}
}
