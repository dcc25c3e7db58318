package db

import (
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	for name, r := range map[string]output.Result{
		"db-rank": {Simple: sampleRanking().simple},
		"db-du":   {Simple: func(w io.Writer) { samplePrefixes().simple(w, 0) }},
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, r) })
	}
}

func sampleRanking() comparison {
	return comparison{Best: "/var/lib/etcd-m1", Restore: "etcdkit snapshot restore /var/lib/etcd-m1", Directories: []candidateView{
		{DataDir: "/var/lib/etcd-m1", Usable: true, Member: "9068250378499157", Term: 4, CommitIndex: 4200, AppliedIndex: 4180, LastIndex: 4201, Revision: 3900, Keys: 3001},
		{DataDir: "/mnt/rescue/var/lib/etcd-m2", Usable: true, Member: "387f154f141c891c", Term: 4, CommitIndex: 4100, AppliedIndex: 4100, LastIndex: 4100, Revision: 3800, Keys: 2990},
	}}
}

// samplePrefixes has the longest prefix of a usual Kubernetes cluster.
func samplePrefixes() usageView {
	use := useView{Name: "/registry/validatingadmissionpolicybindings/", Keys: 12000, Bytes: 120 << 20, Revisions: 48000, HistoryBytes: 300 << 20}
	v := usageView{Total: use, Prefixes: []useView{use}}
	v.Total.Name = "all"
	return v
}
