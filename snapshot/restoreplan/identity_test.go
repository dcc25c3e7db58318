package restoreplan

import (
	"fmt"
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

const (
	firstURL  = "http://10.0.0.1:2380"
	secondURL = "http://10.0.0.2:2380"
)

func TestTheIdentityOfAMember(t *testing.T) {
	t.Parallel()
	second := distro.Node{MemberName: "m2", PeerURLs: []string{secondURL}}
	for name, c := range map[string]struct {
		given  Identity
		node   distro.Node
		isPlan bool
		want   Identity
		says   string
	}{
		"the defaults":          {given: Identity{Name: DefaultName}, want: Identity{DefaultName, false, "default=" + DefaultPeerURL, DefaultPeerURL}},
		"a node":                {given: Identity{Name: DefaultName}, node: second, want: Identity{"m2", false, "m2=" + secondURL, secondURL}},
		"a node in the cluster": {given: Identity{Name: DefaultName, Cluster: twoMembers}, node: second, want: Identity{"m2", false, twoMembers, secondURL}},
		"a name beats the node": {given: Identity{Name: "x", IsNamed: true}, node: second, want: Identity{"x", true, "x=" + secondURL, secondURL}},
		"a URL beats the node":  {given: Identity{Name: DefaultName, PeerURLs: firstURL}, node: second, want: Identity{"m2", false, "m2=" + firstURL, firstURL}},
		"a plan needs no name":  {given: Identity{Name: DefaultName, Cluster: twoMembers}, isPlan: true, want: Identity{"m1", false, twoMembers, firstURL}},
		"a restore needs one":   {given: Identity{Name: DefaultName, Cluster: twoMembers}, says: "is not in --initial-cluster"},
		"an invalid URL":        {given: Identity{Name: "m1", PeerURLs: "host"}, says: "invalid --initial-advertise-peer-urls"},
		"an invalid cluster":    {given: Identity{Name: "m1", Cluster: "m1=host"}, says: "--initial-cluster: "},
	} {
		got, err := c.given.OnNode(c.node).Complete(c.isPlan)
		if (err == nil && got != c.want) || (err != nil) != (c.says != "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: got %+v, %v; want %+v, %q", name, got, err, c.want, c.says)
		}
	}
}

func TestContinuedMember(t *testing.T) {
	t.Parallel()
	old := restore.Members(restore.Options{InitialCluster: twoMembers})
	unnamed, named := Identity{Name: DefaultName}, Identity{Name: "m1", IsNamed: true}
	own := Host{Node: distro.Node{DataDir: "/d"}, Addresses: []net.IP{net.ParseIP("10.0.0.2")}}
	for name, c := range map[string]struct {
		host      Host
		id        Identity
		old       []restore.Member
		name, url string
	}{
		"another directory, one of several": {Host{}, named, old, "m1", DefaultPeerURL},
		"another directory, the only one":   {Host{}, named, old[:1], "m1", firstURL},
		"another directory, another name":   {Host{}, unnamed, old[:1], DefaultName, DefaultPeerURL},
		"the only one":                      {own, unnamed, old[:1], "m1", firstURL},
		"the only one, renamed":             {own, named, old[1:], "m1", secondURL},
		"by name":                           {own, named, old, "m1", firstURL},
		"by address":                        {own, unnamed, old, "m2", secondURL},
		"an unknown machine":                {Host{Node: own.Node}, unnamed, old, DefaultName, DefaultPeerURL},
	} {
		want := restore.Member{Name: c.name, PeerURLs: []string{c.url}}
		if got := c.host.ContinuedMember(c.id, c.old); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestCheckMember(t *testing.T) {
	t.Parallel()
	node := func(name string, urls ...string) Host {
		return Host{Node: distro.Node{DataDir: "/d", MemberName: name, PeerURLs: urls}}
	}
	second := Host{Addresses: []net.IP{net.ParseIP("10.0.0.2")}}
	for name, c := range map[string]struct {
		host      Host
		isPlanned bool
		here      string // "" if m1 may be restored
	}{
		"the right node":              {host: node("m1", firstURL)},
		"another URL":                 {host: node("m1", secondURL), here: "m2"},
		"the URL beats the name":      {host: node("m2", firstURL)},
		"another name":                {host: node("m2"), here: "m2"},
		"a directory for elsewhere":   {host: second},
		"a plan on the wrong machine": {host: second, isPlanned: true, here: "m2"},
		"a new node":                  {host: node("m3", "http://10.0.0.3:2380")},
		"a plan on a new node":        {host: node("m3", "http://10.0.0.3:2380"), isPlanned: true, here: "m3"},
	} {
		err := c.host.CheckMember(restore.Options{Name: "m1", PeerURLs: []string{firstURL}, InitialCluster: twoMembers, Token: planToken, MoveAside: c.isPlanned})
		if (err != nil) != (c.here != "") || !strings.HasSuffix(fmt.Sprint(err), c.here) {
			t.Errorf("%s: got %v, want the node %q", name, err, c.here)
		}
	}
}
