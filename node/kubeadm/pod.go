package kubeadm

import (
	"fmt"
	"maps"
	"net"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/staticpod"
)

// The static pods of a control plane.
const (
	etcdPod   = "etcd"
	apiServer = "kube-apiserver"
)

func components() []string {
	return []string{etcdPod, apiServer, "kube-controller-manager", "kube-scheduler"}
}

// pod is the manifest of a component.
type pod struct {
	staticpod.Pod

	raw   []byte
	main  staticpod.Container
	flags map[string][]string // of main; a flag can be repeated
}

func parsePod(name string, raw []byte) (*pod, error) {
	parsed, err := staticpod.Parse(raw)
	if err != nil { // the error can quote a token
		return nil, fmt.Errorf("the manifest of %s is invalid", name)
	}
	main, exists := parsed.Container(name)
	if !exists {
		return nil, fmt.Errorf("the manifest of %s has no container of that name", name)
	}
	return &pod{Pod: parsed, raw: raw, main: main, flags: staticpod.Flags(main.Words())}, nil
}

// flag returns the last value of a flag, or "".
func (p *pod) flag(name string) string {
	if values := p.flags[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// address returns the IP address of the node of an API server.
func (p *pod) address() string {
	host, _, err := net.SplitHostPort(p.Metadata.Annotations[staticpod.AddressAnnotation])
	if err != nil {
		return p.flag("advertise-address")
	}
	return host
}

// onHost returns where a path in the container is on the node, or "" if it is not mounted from there.
func (p *pod) onHost(inside string) (outside string) {
	inside, longest := path.Clean(inside), 0
	for _, m := range p.main.Mounts {
		at := path.Clean(m.MountPath)
		if !isWithin(inside, at) || len(at) < longest {
			continue
		}
		outside, longest = "", len(at)
		if source := p.Source(m); source != "" {
			outside = path.Join(source, inside[len(at):])
		}
	}
	return outside
}

// isWithin reports whether a path is dir, or below it.
func isWithin(name, dir string) bool {
	return dir != "" && strings.HasPrefix(name+"/", strings.TrimSuffix(dir, "/")+"/")
}

// move says how a manifest changes for another machine.
type move struct {
	from, to string            // IP addresses
	flags    map[string]string // new values of flags; "" removes one
}

// moved returns the manifest for another machine. Only addresses at which the node listens change:
// the same address in the issuer of tokens, for example, must stay.
func (p *pod) moved(m move) (*pod, error) {
	d, err := staticpod.ParseDocument(p.raw)
	if err != nil {
		return nil, fmt.Errorf("the manifest of %s is invalid", p.main.Name)
	}
	d.RewriteValues(m.value)
	d.RewriteFlags(p.main.Name, m.flag)
	text, err := d.Bytes()
	if err != nil {
		return nil, err
	}
	return parsePod(p.main.Name, text)
}

// value moves the host of a probe, and the annotations of kubeadm.
func (m move) value(key, old string) string {
	if key == "host" || strings.HasPrefix(key, "kubeadm.kubernetes.io/") {
		return m.address(old)
	}
	return old
}

func (m move) flag(name, old string) (value string, isSet bool) {
	value, isSet = m.flags[name]
	if !isSet && (name == "etcd-servers" || strings.HasSuffix(name, "-address") || strings.HasSuffix(name, "-urls")) {
		value = m.address(old)
		isSet = value != old
	}
	return value, isSet
}

// address replaces the old address in a list of hosts or URLs.
func (m move) address(text string) string {
	if text == m.from {
		return m.to
	}
	withPort := regexp.MustCompile(`(^|[/,=])` + regexp.QuoteMeta(net.JoinHostPort(m.from, "")))
	return withPort.ReplaceAllString(text, "${1}"+net.JoinHostPort(m.to, ""))
}

// edits names what differs from the manifest that kubeadm writes. It omits values, which can be secret.
func (p *pod) edits(plain *pod) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(p.flags)) {
		if !slices.Equal(p.flags[name], plain.flags[name]) && !slices.Contains(bootstrapFlags(), name) {
			all = append(all, "--"+name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(plain.flags)) {
		if p.flags[name] == nil {
			all = append(all, "no --"+name)
		}
	}
	for _, m := range p.main.Mounts {
		isSame := slices.Contains(plain.main.Mounts, m) && p.onHost(m.MountPath) == plain.onHost(m.MountPath)
		if !isSame && !isSystemCA(m.MountPath) {
			all = append(all, "mount "+m.MountPath)
		}
	}
	if p.main.Image != plain.main.Image {
		all = append(all, "image")
	}
	if !reflect.DeepEqual(p.main.Env, plain.main.Env) {
		all = append(all, "env")
	}
	if !reflect.DeepEqual(p.main.Resources, plain.main.Resources) {
		all = append(all, "resources")
	}
	for _, c := range p.Spec.Containers {
		if c.Name != p.main.Name {
			all = append(all, "container "+c.Name)
		}
	}
	return all
}

// bootstrapFlags are the flags of etcd that name one member and its way into a cluster.
func bootstrapFlags() []string {
	return []string{
		"name", "initial-advertise-peer-urls", "listen-peer-urls", "advertise-client-urls",
		"initial-cluster", "initial-cluster-state", "initial-cluster-token", "force-new-cluster",
	}
}

// isSystemCA reports whether kubeadm mounts a folder on each machine that has it.
func isSystemCA(dir string) bool {
	return slices.Contains([]string{
		"/etc/ssl/certs", "/etc/pki", "/etc/pki/ca-trust", "/etc/pki/tls/certs", "/etc/ca-certificates", "/usr/share/ca-certificates", "/usr/local/share/ca-certificates",
	}, dir)
}
