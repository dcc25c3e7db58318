package encryption

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/staticpod"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

const (
	configMaps = "/api/v1/namespaces/kube-system/configmaps"
	claimName  = "etcdkit-encryption"
	hashMetric = "apiserver_encryption_config_controller_last_config_info"
)

var errNoMetric = errors.New("it has --" + flagFile + ", but lacks the metric " + hashMetric)

// api reaches the API servers as an administrator.
type api struct {
	*apiserver.Client
	own string // the address of the one on this node, which gets all requests for objects
}

// cluster is what the API servers say.
type cluster struct {
	servers []server // that of this node first
	claim   claim
	kubeadm configMap
	// editedKubeadm is the ClusterConfiguration with the flags and the mount, or nil if it has them.
	editedKubeadm []byte
}

// server is an API server, or a machine that should have one.
type server struct {
	name, address string
	hasFlag       bool   // its pod names an encryption configuration
	hash          string // of the configuration that it has loaded, or ""
	err           error  // why it could not be asked
}

func (s server) host() string {
	host, _, _ := net.SplitHostPort(s.address)
	return host
}

// Member is a member of an etcd that runs on the control-plane nodes.
type Member struct{ Name, Host string }

type metadata struct {
	Name            string            `json:"name"`
	Namespace       string            `json:"namespace,omitempty"`
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Annotations     map[string]string `json:"annotations,omitempty"`
}

type configMap struct {
	Metadata metadata          `json:"metadata"`
	Data     map[string]string `json:"data"`
}

// claim says which key the cluster uses, or is changing to. A restore takes it back, so the files decide if they have that key.
type claim struct {
	key, node string // the names of the key, and of the node that has announced it
	hash      string // of the file in which the key is staged; "" if there is no claim
	isStored  bool   // the operator has confirmed that the key is stored outside the cluster
	isDone    bool   // a rewrite has ended, even if it has left some Secrets
	version   string // of the ConfigMap; "" if that does not exist
}

// look asks all API servers. It reads the claim last, because that changes before any of them does.
func (a api) look(ctx context.Context, members []Member) (c cluster, err error) {
	c.servers, err = a.servers(ctx, members)
	if err != nil {
		return c, err
	}
	for i := range c.servers {
		s := &c.servers[i]
		s.err = a.ask(ctx, s)
		if errors.Is(s.err, errUnsupported) {
			return c, s.err
		}
	}
	err = a.Get(ctx, a.own, configMaps+"/kubeadm-config", &c.kubeadm)
	if err != nil && apiserver.StatusOf(err) != http.StatusNotFound {
		return c, fmt.Errorf("read the ConfigMap kubeadm-config: %w", err)
	}
	c.editedKubeadm, err = withEncryption(c.kubeadm.Data["ClusterConfiguration"])
	if err != nil {
		return c, err
	}
	c.claim, err = a.readClaim(ctx)
	return c, err
}

func (a api) ask(ctx context.Context, s *server) (err error) {
	var version struct{ GitVersion string }
	if err := a.Get(ctx, s.address, "/version", &version); err != nil {
		return err
	}
	if err := checkVersion("the API server of "+s.name, version.GitVersion); err != nil {
		return err
	}
	s.hash, err = a.loaded(ctx, s.address)
	if err == nil && s.hash == "" && s.hasFlag {
		return errNoMetric
	}
	return err
}

// loaded returns the hash that an API server reports, or "".
func (a api) loaded(ctx context.Context, address string) (hash string, err error) {
	label := regexp.MustCompile(`[{,]hash="(?:sha256:)?([0-9a-f]{64})"`)
	err = a.Do(ctx, address, apiserver.Request{Method: http.MethodGet, Path: "/metrics"}, func(body io.Reader) error {
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			if !strings.HasPrefix(lines.Text(), hashMetric+"{") {
				continue
			}
			found := label.FindStringSubmatch(lines.Text())
			if found == nil || hash != "" {
				return errors.New("its metric " + hashMetric + " has an unknown form")
			}
			hash = found[1]
		}
		return lines.Err()
	})
	return hash, err
}

// servers returns the union of all lists of API servers, because each one has gaps: a restart drops the endpoint, a stop
// the mirror pod, and a node that joins has its member first.
func (a api) servers(ctx context.Context, members []Member) ([]server, error) {
	all, err := a.mirrorPods(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the pods of the API servers: %w", err)
	}
	_, port, _ := net.SplitHostPort(a.own)
	add := func(name, host string) {
		i := slices.IndexFunc(all, func(s server) bool { return s.host() == host || (name != "" && s.name == name) })
		if i < 0 {
			all = append(all, server{name: name, address: net.JoinHostPort(host, port)})
		} else if all[i].name == "" {
			all[i].name = name
		}
	}
	if err := a.eachNode(ctx, add); err != nil {
		return nil, err
	}
	var slice struct {
		Endpoints []struct{ Addresses []string }
	}
	err = a.Get(ctx, a.own, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes", &slice)
	if err != nil && apiserver.StatusOf(err) != http.StatusNotFound {
		return nil, fmt.Errorf("read the endpoints of the API servers: %w", err)
	}
	for _, m := range members {
		add(m.Name, m.Host)
	}
	for _, endpoint := range slice.Endpoints {
		for _, host := range endpoint.Addresses {
			add("", host)
		}
	}
	for i, s := range all {
		all[i].name = output.Printable(cmp.Or(s.name, s.host()))
	}
	return all, nil
}

// mirrorPods returns the API server of this node, and those that have a pod.
func (a api) mirrorPods(ctx context.Context) ([]server, error) {
	var pods struct {
		Items []struct {
			Metadata metadata
			Spec     struct {
				NodeName   string
				Containers []struct{ Command, Args []string }
			}
			Status struct{ HostIP string }
		}
	}
	if err := a.Get(ctx, a.own, "/api/v1/namespaces/kube-system/pods?labelSelector=component%3D"+program, &pods); err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(a.own)
	all := []server{{address: a.own}}
	for _, pod := range pods.Items {
		s := server{name: pod.Spec.NodeName, address: cmp.Or(pod.Metadata.Annotations[staticpod.AddressAnnotation], net.JoinHostPort(pod.Status.HostIP, port))}
		for _, c := range pod.Spec.Containers {
			s.hasFlag = s.hasFlag || strings.Contains(strings.Join(slices.Concat(c.Command, c.Args), " "), "--"+flagFile)
		}
		switch i := slices.IndexFunc(all, func(other server) bool { return other.address == s.address }); {
		case i < 0:
			all = append(all, s)
		case all[i].name == "" || all[i].name == s.name:
			all[i] = s
		default:
			return nil, unsupported("the API servers of %s and %s advertise the same address, so they cannot be asked one by one",
				output.Printable(all[i].name), output.Printable(s.name))
		}
	}
	return all, nil
}

// eachNode calls add for each control-plane node.
func (a api) eachNode(ctx context.Context, add func(name, host string)) error {
	var nodes struct {
		Items []struct {
			Metadata metadata
			Status   struct {
				Addresses []struct{ Type, Address string }
			}
		}
	}
	if err := a.Get(ctx, a.own, "/api/v1/nodes?labelSelector=node-role.kubernetes.io%2Fcontrol-plane", &nodes); err != nil {
		return fmt.Errorf("list the control-plane nodes: %w", err)
	}
	for _, node := range nodes.Items {
		if node.Metadata.Annotations["cluster.x-k8s.io/machine"] != "" {
			return ownedBy(clusterAPI)
		}
		host := node.Metadata.Name
		for _, address := range slices.Backward(node.Status.Addresses) {
			if address.Type == "InternalIP" {
				host = address.Address
			}
		}
		add(node.Metadata.Name, host)
	}
	return nil
}

// checkListing returns an error unless the API server can read all Secrets. No answer has their data.
func (a api) checkListing(ctx context.Context) error {
	const onlyMetadataList = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
	for next := ""; ; {
		var page struct{ Metadata struct{ Continue string } }
		request := apiserver.Request{Method: http.MethodGet, Path: "/api/v1/secrets?limit=500&continue=" + url.QueryEscape(next), Accept: onlyMetadataList}
		if err := a.Do(ctx, a.own, request, apiserver.Into(&page)); err != nil || page.Metadata.Continue == "" {
			return err
		}
		next = page.Metadata.Continue
	}
}

func (a api) readClaim(ctx context.Context) (claim, error) {
	var stored configMap
	err := a.Get(ctx, a.own, configMaps+"/"+claimName, &stored)
	if err != nil && apiserver.StatusOf(err) != http.StatusNotFound {
		return claim{}, fmt.Errorf("read the ConfigMap %s: %w", claimName, err)
	}
	data := stored.Data
	return claim{
		key: output.Printable(data["key"]), node: output.Printable(data["node"]), hash: data["sha256"],
		isStored: data["stored"] == "true", isDone: data["done"] == "true", version: stored.Metadata.ResourceVersion,
	}, nil
}

// writeClaim fails with a conflict if the claim has changed since its version.
func (a api) writeClaim(ctx context.Context, c claim) error {
	request := apiserver.Request{Method: http.MethodPut, Path: configMaps + "/" + claimName, Body: configMap{
		Metadata: metadata{Name: claimName, ResourceVersion: c.version},
		Data:     map[string]string{"key": c.key, "node": c.node, "sha256": c.hash, "stored": fmt.Sprint(c.isStored), "done": fmt.Sprint(c.isDone)},
	}}
	if c.version == "" {
		request.Method, request.Path = http.MethodPost, configMaps
	}
	if err := a.Do(ctx, a.own, request, nil); err != nil {
		return fmt.Errorf("write the ConfigMap %s: %w", claimName, err)
	}
	return nil
}

// writeKubeadm fails with a conflict if the ConfigMap has changed since it was read.
func (a api) writeKubeadm(ctx context.Context, c cluster) error {
	patch := configMap{
		Metadata: metadata{Name: c.kubeadm.Metadata.Name, ResourceVersion: c.kubeadm.Metadata.ResourceVersion},
		Data:     map[string]string{"ClusterConfiguration": string(c.editedKubeadm)},
	}
	return a.Do(ctx, a.own, apiserver.Request{Method: http.MethodPatch, Path: configMaps + "/kubeadm-config", Body: patch}, nil)
}
