package encryption

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// keySet has the keys with which an API server reads Secrets. It writes with the first one.
type keySet []kube.KeyID

// keysOf accepts nil, which stands for no configuration.
func keysOf(config *kube.EncryptionConfig) keySet {
	return config.KeyIDs(kube.GroupResource{Resource: "secrets"})
}

func (r ring) keySet() keySet {
	config, _ := kube.ParseEncryptionConfig(r.text()) // only the empty ring has no valid text
	return keysOf(config)
}

// catalog has the configurations that a node knows, by the hash that an API server reports for each one.
type catalog map[string]keySet

func (r ring) catalog() catalog {
	c := catalog{}
	for _, stage := range r.stages() {
		c[stage.hash()] = stage.keySet()
	}
	return c
}

// keysOf returns nil if an API server does not answer, or has an unknown configuration.
func (c catalog) keysOf(s server) keySet {
	if s.err != nil {
		return nil
	}
	return c[s.hash]
}

// without sorts the API servers that are not proven to have a key. Only those in lacking are proven to lack it.
func (c catalog) without(key kube.KeyID, servers []server) (lacking, unknown []server) {
	for _, s := range servers {
		switch keys := c.keysOf(s); {
		case keys == nil:
			unknown = append(unknown, s)
		case !slices.Contains(keys, key):
			lacking = append(lacking, s)
		}
	}
	return lacking, unknown
}

// Mismatch says that an API server cannot read the Secrets that another one writes. In the zero value, none is known.
type Mismatch struct {
	Evidence string
	// Repair lets the API server of this node start safely, and Afterward is what remains when all API servers run.
	Repair, Afterward hint.Steps
	// KeepsKeys means that the API server of this node runs, and that a restart keeps the key with which it writes, and drops none.
	KeepsKeys bool
	// NotCompared names the running API servers whose configurations this node does not know, or is "". See WithSecrets.
	NotCompared string
	// MayHaveKey means that the only problem is that those API servers are not proven to have the key.
	MayHaveKey bool

	unknown []server
	// file and config are those of the comparison. Its rings must stay out, because a format verb would show their keys.
	file   string
	config *kube.EncryptionConfig
}

// WithSecrets judges the API servers that were not compared. They can read what this one writes if a stored Secret
// already has its key. Otherwise nothing shows that they have that key, which counts as a mismatch.
func (m Mismatch) WithSecrets(ctx context.Context, stored []apiserver.Sample) Mismatch {
	if m.Evidence != "" || m.unknown == nil || apiserver.HasWritingKey(ctx, m.config, stored) {
		return m
	}
	key := describeKey(keysOf(m.config)[0])
	m.Evidence = fmt.Sprintf("%s an unknown encryption configuration, and may lack %s: that of this node is set to write with it, and no stored Secret has it yet",
		subject(m.unknown, "has", "have"), key)
	m.Repair, m.NotCompared = checkKey(m.unknown, m.file, key), ""
	m.MayHaveKey = len(apiserver.Unreadable(ctx, m.config, stored)) == 0
	return m
}

// subject begins a sentence about some API servers, with the fitting form of a verb.
func subject(servers []server, singular, plural string) string {
	if len(servers) == 1 {
		return "the API server of " + servers[0].name + " " + singular
	}
	return "the API servers of " + placeOf(servers).String() + " " + plural
}

// comparison is what a node knows before its API server starts.
type comparison struct {
	file   string                 // with which it will start, or ""
	config *kube.EncryptionConfig // of that file
	keys   keySet                 // of that file
	// own and received are empty unless their files have the lines of a ring, on which the printed repairs rely. own is also
	// empty unless the API server uses File.
	own, received ring
	known         catalog
	// fileWith names a file of this node that has a key.
	fileWith map[kube.KeyID]string
}

// Compare compares the configuration with which the API server of a kubeadm node will start with those that the running
// API servers report. others returns the machines that may have one. It is not called on a node without any configuration.
func Compare(ctx context.Context, root machine.Root, n distro.Node, others func() []Member, timeout time.Duration) Mismatch {
	c, isKnown := readComparison(root, n)
	if !isKnown {
		return Mismatch{}
	}
	a, err := connectAsNode(root, n, timeout)
	if err != nil {
		return Mismatch{}
	}
	defer a.Close()
	servers := a.askEach(ctx, others())
	found := c.judge(servers[1:])
	for _, other := range servers[1:] { // judge has sorted them
		if other.err == nil && c.known.keysOf(other) == nil {
			found.unknown = append(found.unknown, other)
		}
	}
	if found.unknown != nil {
		found.file, found.config = c.file, c.config
		found.NotCompared = "the encryption keys were not compared, because " + subject(found.unknown, "has", "have") + " a configuration that this node does not know"
	}
	if loaded := c.known.keysOf(servers[0]); loaded != nil {
		found.KeepsKeys = loaded[0] == c.keys[0] && !slices.ContainsFunc(loaded, func(k kube.KeyID) bool { return !slices.Contains(c.keys, k) })
	} else {
		found.KeepsKeys = n.HasLoadedEncryption(root)
	}
	return found
}

// readComparison reports false if the node has no configuration at all, or an unreadable one for its API server.
func readComparison(root machine.Root, n distro.Node) (c comparison, isKnown bool) {
	if n.APIServer.Manager != distro.Kubelet {
		return c, false
	}
	c = comparison{file: n.EncryptionConfig, keys: keysOf(nil), known: ring{}.catalog(), fileWith: map[kube.KeyID]string{}}
	for _, file := range []string{draftFile, ReceivedFile, File} {
		raw, _ := read(root, file)
		r, err := parseRing(raw)
		if err != nil { // another form has no known stages
			continue
		}
		c.known[hashOf(raw)] = r.keySet()
		maps.Copy(c.known, r.catalog())
		for _, key := range r.keySet() {
			c.fileWith[key] = file
		}
		switch {
		case !r.isWrittenAs(raw):
		case file == ReceivedFile:
			c.received = r
		case file == File && c.file == File:
			c.own = r
		}
	}
	if c.file == "" {
		return c, len(c.known) > 1
	}
	raw, _ := read(root, c.file) // an empty configuration is invalid
	config, err := kube.ParseEncryptionConfig(raw)
	if err != nil {
		return c, false
	}
	c.config, c.keys = config, keysOf(config)
	c.known[hashOf(raw)] = c.keys
	return c, true
}

// askEach asks the API server of this node, and then those on some machines, all at once.
func (a api) askEach(ctx context.Context, machines []Member) []server {
	_, port, _ := net.SplitHostPort(a.own)
	all := []server{{address: a.own}}
	for _, m := range machines {
		if !slices.ContainsFunc(all, func(s server) bool { return s.host() == m.Host }) {
			all = append(all, server{name: output.Printable(cmp.Or(m.Name, m.Host)), address: net.JoinHostPort(m.Host, port)})
		}
	}
	var asking sync.WaitGroup
	for i := range all {
		asking.Go(func() { all[i].err = a.askAlone(ctx, &all[i]) })
	}
	asking.Wait()
	return all
}

// askAlone is ask without a list of the pods. Before it takes an API server for one without keys, it asks that one for its pod.
func (a api) askAlone(ctx context.Context, s *server) error {
	if err := a.ask(ctx, s); err != nil || s.hash != "" {
		return err
	}
	pods, err := api{Client: a.Client, own: s.address}.mirrorPods(ctx)
	if err == nil && pods[0].hasFlag {
		return errNoMetric
	}
	return err
}

func (c comparison) judge(others []server) Mismatch {
	slices.SortFunc(others, func(a, b server) int { return cmp.Compare(a.name, b.name) })
	if lacking, _ := c.known.without(c.keys[0], others); lacking != nil {
		found := c.shareKey(lacking)
		found.Evidence = fmt.Sprintf("%s %s, with which that of this node is set to write Secrets", subject(lacking, "lacks", "lack"), describeKey(c.keys[0]))
		return found
	}
	for _, other := range others {
		if keys := c.known.keysOf(other); keys != nil && !slices.Contains(c.keys, keys[0]) {
			return Mismatch{
				Evidence: fmt.Sprintf("the API server of %s writes Secrets with %s, which that of this node is not set to read", other.name, describeKey(keys[0])),
				Repair:   c.takeKey(keys[0]),
			}
		}
	}
	return Mismatch{}
}

func describeKey(k kube.KeyID) string {
	if k.Name == "" {
		return "the provider " + output.Printable(k.Provider)
	}
	return "the key " + output.Printable(k.Name)
}
