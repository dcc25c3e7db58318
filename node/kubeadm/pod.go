package kubeadm

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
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
	Metadata struct{ Annotations map[string]string }
	Spec     struct {
		Containers []container
		Volumes    []volume
	}

	raw   []byte
	main  container
	flags map[string][]string // of main; a flag can be repeated
}

type container struct {
	Name          string
	Command, Args []string
	Mounts        []mount        `yaml:"volumeMounts"`
	Other         map[string]any `yaml:",inline"`
}

type mount struct {
	Name    string
	Path    string `yaml:"mountPath"`
	SubPath string `yaml:"subPath"`
}

type volume struct {
	Name string
	Host struct{ Path, Type string } `yaml:"hostPath"`
}

func parsePod(name string, raw []byte) (*pod, error) {
	p := &pod{raw: raw, flags: map[string][]string{}}
	if yaml.Unmarshal(raw, p) != nil { // the error can quote a token
		return nil, fmt.Errorf("the manifest of %s is invalid", name)
	}
	i := slices.IndexFunc(p.Spec.Containers, func(c container) bool { return c.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("the manifest of %s has no container of that name", name)
	}
	p.main = p.Spec.Containers[i]
	for words := slices.Concat(p.main.Command, p.main.Args); len(words) > 0; {
		flag, value, n := firstFlag(words)
		if flag != "" {
			p.flags[flag] = append(p.flags[flag], value)
		}
		words = words[n:]
	}
	return p, nil
}

// firstFlag parses the flag in the first n words. name is "" for another word.
func firstFlag(words []string) (name, value string, n int) {
	if !strings.HasPrefix(words[0], "-") {
		return "", "", 1
	}
	name, value, hasValue := strings.Cut(strings.TrimLeft(words[0], "-"), "=")
	if !hasValue && len(words) > 1 && !strings.HasPrefix(words[1], "-") {
		return name, words[1], 2
	}
	return name, value, 1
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
	host, _, err := net.SplitHostPort(p.Metadata.Annotations["kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"])
	if err != nil {
		return p.flag("advertise-address")
	}
	return host
}

// onHost returns where a path in the container is on the node, or "" if it is not mounted from there.
func (p *pod) onHost(inside string) (outside string) {
	inside, longest := path.Clean(inside), 0
	for _, m := range p.main.Mounts {
		at := path.Clean(m.Path)
		if !isWithin(inside, at) || len(at) < longest {
			continue
		}
		outside, longest = "", len(at)
		for _, v := range p.Spec.Volumes {
			if v.Name == m.Name && v.Host.Path != "" {
				outside = path.Join(v.Host.Path, m.SubPath, inside[len(at):])
			}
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
	var document yaml.Node
	if err := yaml.Unmarshal(p.raw, &document); err != nil {
		return nil, err
	}
	m.apply(&document, p.main.Name)
	document.Content[0].Style = 0 // the kubelet takes a file that begins with a brace for JSON
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := errors.Join(encoder.Encode(&document), encoder.Close()); err != nil {
		return nil, err
	}
	return parsePod(p.main.Name, text.Bytes())
}

func (m move) apply(n *yaml.Node, component string) {
	fields := map[string]*yaml.Node{}
	for i, child := range n.Content {
		m.apply(child, component)
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			fields[n.Content[i-1].Value] = child
		}
	}
	isMain := fields["name"] != nil && fields["name"].Value == component
	for key, value := range fields {
		switch {
		case key == "host" || strings.HasPrefix(key, "kubeadm.kubernetes.io/"):
			value.Value = m.address(value.Value)
		case isMain && (key == "command" || key == "args"):
			value.Content = m.words(value.Content)
		}
	}
}

func (m move) words(nodes []*yaml.Node) (kept []*yaml.Node) {
	var words []string
	for _, n := range nodes {
		words = append(words, n.Value)
	}
	for at := 0; at < len(words); {
		name, old, n := firstFlag(words[at:])
		value, isSet := m.flags[name]
		if !isSet && (name == "etcd-servers" || strings.HasSuffix(name, "-address") || strings.HasSuffix(name, "-urls")) {
			value = m.address(old)
			isSet = value != old
		}
		switch {
		case !isSet:
			kept = append(kept, nodes[at:at+n]...)
		case value != "":
			nodes[at].Value = "--" + name + "=" + value
			kept = append(kept, nodes[at])
		}
		at += n
	}
	return kept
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
		isSame := slices.Contains(plain.main.Mounts, m) && p.onHost(m.Path) == plain.onHost(m.Path)
		if !isSame && !isSystemCA(m.Path) {
			all = append(all, "mount "+m.Path)
		}
	}
	for _, field := range []string{"image", "env", "resources"} {
		if !reflect.DeepEqual(p.main.Other[field], plain.main.Other[field]) {
			all = append(all, field)
		}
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
