package distro

import (
	"cmp"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestRecognize(t *testing.T) {
	t.Parallel()
	pemOf := func(content string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("-----BEGIN CERTIFICATE-----\n" + content + "\n-----END CERTIFICATE-----\n")}
	}
	const loopback, own, peerURL, balancer = "https://127.0.0.1:2379", "https://192.0.2.1:2379", "https://192.0.2.1:2380", "https://192.0.2.9:2379"
	const listener = "0: 0100007F:094B 00000000:0000 0A 0 0 0 0 0 1\n" // 127.0.0.1:2379
	for name, tc := range map[string]struct {
		endpoints, ca, peerURL string
		listed                 string // the peer URL in the member list, if the cluster answers
		isPlain, isTaken, runs bool
		resolve                etcd.Resolve
		want                   Proof
	}{
		"its etcd runs":                    {endpoints: loopback, ca: "ca", isTaken: true, runs: true, want: ByAddress},
		"its etcd is down":                 {endpoints: loopback, ca: "ca", want: ByAddress},
		"a host name, and a copied CA":     {endpoints: "localhost:2379", ca: "copy", want: ByAddress},
		"its other address, among others":  {endpoints: balancer + "," + own, ca: "ca", want: ByAddress},
		"a wrong peer URL":                 {endpoints: loopback, ca: "ca", isTaken: true, runs: true, listed: "http://localhost:2380", want: ByAddress},
		"a connection that verifies no CA": {endpoints: loopback, isTaken: true, runs: true, listed: "http://localhost:2380", want: ByAddress},
		"a connection that fails":          {endpoints: loopback, isTaken: true, runs: true},
		"down, and without TLS":            {endpoints: "127.0.0.1:2379", isPlain: true, want: ByPlainAddress},
		"a closed tunnel":                  {endpoints: loopback, ca: "other"},
		"an open tunnel":                   {endpoints: loopback, ca: "ca", isTaken: true, listed: "https://192.0.2.7:2380"},
		"a tunnel with --resolve":          {endpoints: loopback, ca: "ca", resolve: etcd.Resolve{"127.0.0.1:2379": "127.0.0.1:3379"}},
		"a second etcd":                    {endpoints: "https://127.0.0.1:2381", ca: "ca", runs: true, listed: "https://192.0.2.1:2382"},
		"a load balancer":                  {endpoints: balancer, ca: "ca", listed: peerURL, want: ByMember},
		"the same loopback peer URL":       {endpoints: balancer, ca: "ca", peerURL: "http://localhost:2380", listed: "http://localhost:2380"},
	} {
		files := fstest.MapFS{"ca": pemOf("AAAA"), "copy": pemOf("AAAA"), "other": pemOf("BBBB")}
		if tc.isTaken {
			files["proc/net/tcp"] = &fstest.MapFile{Data: []byte(listener)}
		}
		if tc.runs {
			files["proc/7/comm"], files["proc/7/status"] = &fstest.MapFile{Data: []byte("etcd\n")}, &fstest.MapFile{Data: []byte("\nUid:\t0\t0\n")}
			files["proc/7/cmdline"] = &fstest.MapFile{Data: []byte("etcd\x00--data-dir=/var/lib/etcd\x00--initial-advertise-peer-urls=" + peerURL + "\x00")}
			for _, process := range []string{"7", "self"} {
				files["proc/"+process+"/ns/net"] = &fstest.MapFile{Data: []byte("net:[1]"), Mode: fs.ModeSymlink}
			}
		}
		root := machinetest.New(t, files)
		n := Node{
			Name: Kubeadm, Endpoints: []string{loopback}, LocalURL: loopback, PeerURLs: []string{cmp.Or(tc.peerURL, peerURL)}, TLS: etcd.TLS{CACert: "/ca"},
			EtcdFlags: Settings{"listen-client-urls": loopback + "," + own, "advertise-client-urls": own},
		}.On(root)
		conn := etcd.Config{Endpoints: strings.Split(tc.endpoints, ","), Resolve: tc.resolve}
		if tc.ca != "" {
			conn.TLS.CACert = root.Path("/" + tc.ca)
		}
		if tc.isPlain {
			n.TLS.CACert = ""
		}
		found, proof := n.Recognize(t.Context(), conn, func() []*pb.Member {
			if tc.listed == "" {
				return nil
			}
			return []*pb.Member{{PeerURLs: []string{tc.listed}}}
		})
		if isOwn := tc.want != NoProof; proof != tc.want || found.IsLocal(own) != isOwn || found.IsLocal(balancer) {
			t.Errorf("%s: got the proof %d and the aliases %q, want %d", name, proof, found.Aliases, tc.want)
		}
	}
}
