package kubeadm

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// largestFile is the maximum size of a key, a manifest or a configuration in bytes.
const largestFile = 4 << 20

// ErrOtherKeys means that the machine has the keys of another cluster.
var ErrOtherKeys = errors.New("this machine has the keys of another cluster")

func (c *ControlPlane) local(file string) string { return c.opts.Root.Path(file) }

func (c *ControlPlane) exists(file string) bool {
	_, err := os.Stat(c.local(file))
	return err == nil
}

// read returns what a file will contain: one on the machine is never replaced.
func (c *ControlPlane) read(file string) ([]byte, error) {
	content, err := regular.ReadFile(c.local(file), largestFile)
	if stored, ok := c.files[file]; ok && errors.Is(err, fs.ErrNotExist) {
		return stored.Content, nil
	}
	return content, err
}

// sharedKeys returns the files that are the same on all control-plane nodes. kubeadm would make new ones if they were missing.
func (c *ControlPlane) sharedKeys() (all []string) {
	for _, name := range []string{"ca.crt", "ca.key", "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key"} {
		all = append(all, path.Join(c.config.CertificatesDir, name))
	}
	return all
}

// isMadeAnew reports whether the rebuild creates a file for this machine.
func (c *ControlPlane) isMadeAnew(file string) bool {
	for _, name := range []string{"apiserver", "apiserver-etcd-client", "apiserver-kubelet-client", "front-proxy-client", "etcd/server", "etcd/peer", "etcd/healthcheck-client"} {
		if pair := path.Join(c.config.CertificatesDir, name); file == pair+".crt" || file == pair+".key" {
			return true
		}
	}
	for _, name := range []string{"admin", "super-admin", "kubelet", "controller-manager", "scheduler"} {
		if file == path.Join(home, name+".conf") {
			return true
		}
	}
	etcd := c.pods[etcdPod]
	folders := []string{manifests, distro.StoppedManifests, etcd.onHost(etcd.flag("data-dir")), etcd.onHost(etcd.flag("wal-dir"))}
	return slices.ContainsFunc(folders, func(dir string) bool { return isWithin(file, dir) })
}

// restored returns the files and folders of the backup that the control plane mounts, each folder before its content.
func (c *ControlPlane) restored() []string {
	mounted := []string{c.config.CertificatesDir}
	for _, p := range c.pods {
		for _, v := range p.Spec.Volumes {
			mounted = append(mounted, v.HostPath.Path)
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.files)), func(file string) bool {
		return c.isMadeAnew(file) || !slices.ContainsFunc(mounted, func(dir string) bool { return isWithin(file, dir) })
	})
}

// PlaceFiles puts the keys and the other mounted files in place. Certificates come last: after an interruption,
// kubeadm would take one without its key for an external CA.
func (c *ControlPlane) PlaceFiles() error {
	for _, certificates := range []bool{false, true} {
		for _, file := range c.restored() {
			if strings.HasSuffix(file, ".crt") != certificates {
				continue
			}
			if err := c.files[file].Install(c.local("/")); err != nil {
				return fmt.Errorf("restore %s: %w", file, err)
			}
		}
	}
	return nil
}

// checkFiles compares the files of the backup with those of the machine, and finds the missing ones.
func (c *ControlPlane) checkFiles() error {
	if missing := slices.DeleteFunc(c.sharedKeys(), c.willExist); len(missing) > 0 {
		return hint.With(fmt.Errorf("neither the backup nor this machine has %s", strings.Join(missing, ", ")),
			"put them there, or use another backup; kubeadm needs them to issue the certificates of this node")
	}
	for _, file := range c.restored() {
		if c.files[file].Mode.IsDir() {
			continue
		}
		content, err := c.read(file)
		switch {
		case err != nil:
			return err
		case bytes.Equal(content, c.files[file].Content):
		case slices.Contains(c.sharedKeys(), file):
			return hint.With(fmt.Errorf("%w: %s differs from that of the backup", ErrOtherKeys, file),
				"move them away:%s", hint.Command("mv", c.config.CertificatesDir, c.config.CertificatesDir+".old"))
		default:
			c.warn("%s differs from that of the backup; the file of this machine stays", file)
		}
	}
	for _, name := range components() {
		if p := c.pods[name]; p != nil {
			c.findMissing(p)
		}
	}
	return nil
}

func (c *ControlPlane) willExist(name string) bool {
	for file := range c.files {
		if isWithin(file, name) {
			return true
		}
	}
	return c.isMadeAnew(name) || c.exists(name)
}

// findMissing adds what the flags of a pod name, what those files name in turn, and the mounts that the kubelet does not create.
func (c *ControlPlane) findMissing(p *pod) {
	outputs := []string{"audit-log-path", "log-file", "log-dir", "log-outputs", "cert-dir", "flex-volume-plugin-dir", "debug-socket-path"}
	reference := regexp.MustCompile(`(?:File|path|udsName|endpoint|certificate-authority|client-certificate|client-key)["']?\s*:\s*["']?(unix://)?(/[^\s"',}]+)`)
	comment := regexp.MustCompile(`(?m)(^|\s)#.*`)
	seen := map[string]bool{"": true}
	var need func(file, user string)
	need = func(file, user string) {
		if seen[file] {
			return
		}
		seen[file] = true
		if !c.willExist(file) {
			c.Missing = append(c.Missing, file+" ("+user+")")
		}
		content, _ := c.read(file) // a folder or a socket names nothing
		for _, match := range reference.FindAllSubmatch(comment.ReplaceAll(content, nil), -1) {
			kind := "named in "
			if len(match[1]) > 0 {
				kind = "KMS socket in "
			}
			need(p.onHost(string(match[2])), kind+file)
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(p.flags)) {
		if slices.Contains(outputs, flag) {
			continue
		}
		for value := range strings.FieldsFuncSeq(strings.Join(p.flags[flag], ","), func(r rune) bool { return r == ',' || r == ':' }) {
			need(p.onHost(value), "--"+flag+" of "+p.main.Name)
		}
	}
	for _, v := range p.Spec.Volumes {
		if v.HostPath.Type != "" && !strings.HasSuffix(v.HostPath.Type, "OrCreate") {
			need(path.Clean(v.HostPath.Path), "mounted by "+p.main.Name)
		}
	}
}
