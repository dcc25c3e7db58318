package commands

import (
	"io"
	"strconv"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/testing/screens"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestScreens(t *testing.T) {
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard})
	a.Global.File = &config.File{Path: "/etc/etcdkit/config.yaml", Current: "prod"}
	for name, r := range map[string]output.Result{
		"health":                  healthView(healthyCluster(), ""),
		"health-problem":          healthView(degradedCluster(), ""),
		"check-consistency-table": {Table: consistencyView(sampleHashes()).Table, Optional: consistencyView(sampleHashes()).Optional},
		"snapshot-list":           listResult(&repository.Contents{Backups: sampleBackups(), Windows: sampleWindows()}, "@main", time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC)),
		"defrag-all":              newOutcomeReport(a).result(sampleOutcome(), nil),
		"snapshot-show":           {Table: func() ([]string, [][]string) { return manifestTable(&sampleBackups()[0].Manifest) }},
		"snapshot-age":            ageResult(sampleAge()),
		"snapshot-verify":         verifyResult(sampleVerifications()),
		"snapshot-check-store":    checkStoreResult("s3://backups/prod/", sampleVerifications()[0].Checks),
		"disk-check-table":        {Table: func() ([]string, [][]string) { return diskTable(sampleDisk()) }},
		"secrets-scan":            {Simple: func(w io.Writer) { printSecrets(w, sampleSecrets(), 10) }},
		"kube-writers":            {Simple: sampleWriters().simple},
		"kube-history":            historyOf(sampleEvents(), false).result(false),
		"kube-du":                 {Simple: sampleUsage().simple},
		"db-rank":                 {Simple: sampleRanking().simple},
		"db-du":                   {Simple: func(w io.Writer) { samplePrefixes().simple(w, 0) }},
		"snapshot-copy":           copiedResult([]snapshot.CopiedBackup{{Name: sampleBackups()[0].Name, Copied: true, Bytes: 9 << 20}}, nil),
		"config-contexts": contextsResult(&config.File{Contexts: map[string]config.Context{
			"prod": {"endpoints": {Values: []string{"https://10.0.0.1:2379", "https://10.0.0.2:2379", "https://10.0.0.3:2379"}, List: true}},
			"lab":  {"endpoints": {Values: []string{"http://127.0.0.1:2379"}}},
		}}, "prod"),
		"config-view": settingsResult(a, []config.Setting{
			{Name: "cacert", Value: "/etc/kubernetes/pki/etcd/ca.crt", Source: "configuration file"},
			{Name: "endpoints", Value: "[https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379]", Source: "configuration file"},
			{Name: "write-out", Value: "simple", Source: "default"},
		}, false),
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, r) })
	}
}

// healthyCluster has three members, which are not in the order of their names.
func healthyCluster() health.Report {
	r := health.Report{Verdict: health.Healthy, Facts: health.Facts{Cluster: health.Cluster{
		ID: 0x205599e4597a96bb, IDHex: "205599e4597a96bb", Leader: "m1", Voters: 3, Answering: 3, Alive: 3, Quorum: 2, CanLose: 1,
	}}}
	p99, total := 0.0155, 0.0098
	timing := &health.Timing{SampleP99Seconds: &p99, SampleCount: 60, TotalP99Seconds: &total, TotalCount: 4100}
	for i, name := range []string{"m3", "m1", "m2"} {
		r.Members = append(r.Members, health.Member{
			Name: name, Endpoint: "https://10.0.0." + name[1:] + ":2379", Listed: true, Reachable: true,
			Status:  &health.Status{Version: "3.7.3", LeaderID: 1, Index: 4200, Applied: 4200 - uint64(i), SizeBytes: 48 << 20, InUseBytes: 31 << 20, QuotaBytes: 2 << 30},
			Reads:   &health.Reads{Count: 5, MedianSeconds: 0.0012 * float64(i+1)},
			Metrics: &health.Metrics{WALFsync: timing, BackendCommit: timing},
		})
	}
	return r
}

// degradedCluster has a member that does not answer.
func degradedCluster() health.Report {
	r := healthyCluster()
	r.Verdict, r.Cluster.Alive, r.Cluster.CanLose = health.Degraded, 2, 0
	r.Members[2] = health.Member{Name: "m2", Endpoint: "https://10.0.0.2:2379", Listed: true, Error: "connection refused"}
	r.Problems = []health.Problem{{
		Severity: health.Warning, Member: "m2", Check: health.KindReach, Evidence: "no answer at https://10.0.0.2:2379: connection refused",
		Next: "start etcd on the host of m2\nif the member cannot be recovered, replace it:\n  etcdkit member replace 5bc5fb3ac2a6a1d4 --name m2 --peer-urls https://10.0.0.2:2380",
	}}
	for _, name := range []string{"m3", "m1"} {
		r.Problems = append(r.Problems, health.Problem{
			Severity: health.Warning, Member: name, Check: health.KindReads, Evidence: "linearizable reads take 130 ms (median of 5), above the limit of 100 ms",
			Next: "find out whether a disk or the network is slow:\n  etcdkit top",
		})
	}
	r.Gaps = []health.Gap{{Member: "m2", Check: health.KindMetrics, Reason: "the member does not answer"}}
	return r
}

func sampleHashes() content.Consistency {
	c := content.Consistency{Hashes: health.Hashes{Revision: 4200, Result: health.HashesDiffer}}
	for i, name := range []string{"m1", "m2", "m3"} {
		c.Members = append(c.Members, health.MemberHash{
			Member: name, Endpoint: "https://etcd-" + name + ".example.com:2379", Hash: 0xcafe + uint32(i/2), Revision: 4200, CompactRevision: 4000,
		})
	}
	return c
}

func sampleOutcome() *maintain.Outcome {
	return &maintain.Outcome{
		Plan: []maintain.Action{
			{Action: "defrag", Member: "m1", MemberIDHex: "9068250378499157", Detail: "62% of 1.2 GiB is unused", ReclaimBytes: 700 << 20, PauseSeconds: 2.4, NeedBytes: 500 << 20, Disk: "enough"},
			{Action: "skip", Member: "m2", MemberIDHex: "387f154f141c891c", Detail: "4% of 480 MiB is unused"},
		},
		Steps: []maintain.Step{{Action: "defrag", Member: "m1", MemberIDHex: "9068250378499157", OK: true, Detail: "1.2 GiB to 490 MiB", TookSeconds: 2.1}},
	}
}

func sampleBackups() []*repository.Backup {
	var all []*repository.Backup
	for i, name := range []string{"20261129T202239Z-9068250378499157-b6574f36", "20261130T202241Z-9068250378499157-0c1d2e3f"} {
		at := time.Date(2026, 11, 29+i, 20, 22, 39+2*i, 0, time.UTC)
		b := &repository.Backup{Manifest: repository.Manifest{
			Name: name, CreatedAt: at, ClusterID: "205599e4597a96bb", Quorum: true, Revision: int64(4200 + i), EtcdVersion: "3.7.3",
			SnapshotBytes: 48 << 20, StoredBytes: int64(9+i) << 20, MemberName: "m1", MemberID: "9068250378499157", Endpoint: "https://10.0.0.1:2379",
		}}
		if i == 0 {
			b.Verified = &repository.Verification{Level: repository.LevelDecoded, Result: repository.ResultOK, At: at.Add(time.Hour)}
		}
		all = append(all, b)
	}
	return all
}

func sampleWindows() []archive.Window {
	at := func(day, hour, minute int) time.Time { return time.Date(2026, 11, day, hour, minute, 39, 0, time.UTC) }
	return []archive.Window{{
		From: at(29, 20, 22), To: at(30, 20, 18), First: 4200, Last: 123456700, Bases: []string{"a"}, Bytes: 11 << 20,
	}, {
		From: at(30, 20, 22), To: time.Date(2026, 12, 1, 7, 59, 58, 0, time.UTC), GapSeconds: 240, MissingBefore: 88, RestorableBefore: 9,
		First: 123456789, Last: 123498119, Bases: []string{sampleBackups()[1].Name}, Bytes: 20 << 20, Untimed: []archive.Period{{From: at(30, 22, 0), To: at(30, 22, 2)}},
	}}
}

func sampleAge() *repository.Freshness {
	newest, verified := 5400.0, 91800.0
	all := sampleBackups()
	return &repository.Freshness{
		OK: true, Newest: all[1].Name, NewestAt: all[1].CreatedAt, AgeSeconds: &newest,
		Verified: all[0].Name, VerifiedAt: all[0].CreatedAt, VerifiedAgeSeconds: &verified,
	}
}

func sampleVerifications() []*repository.Verification {
	return []*repository.Verification{{
		Name: sampleBackups()[0].Name, Result: repository.ResultBad, Level: repository.LevelStored,
		Checks: []repository.Check{
			{Name: "stored", Result: repository.ResultOK, Detail: "9.0 MiB, matches the manifest", TookSeconds: 0.1},
			{Name: "decoded", Result: repository.ResultBad, Detail: "page 17 is damaged", TookSeconds: 0.4},
		},
	}}
}

func sampleDisk() *disk.Report {
	f := disk.Latency{Count: 2000, P50Seconds: 0.0011, P90Seconds: 0.0019, P99Seconds: 0.0048, P999Seconds: 0.012, MaxSeconds: 0.019}
	return &disk.Report{Fsync: f, IOPS: 840, Rounds: []disk.Round{{Fsync: f, IOPS: 840}, {Fsync: f, IOPS: 790}}}
}

func sampleSecrets() *secrets.Report {
	return &secrets.Report{
		Source: "/var/lib/etcd", Revision: 4200, Prefixes: []string{"/registry/"},
		Summary: []secrets.Count{
			{Resource: "secrets", Place: "live", State: secrets.Encrypted, Provider: "aescbc", Key: "key1", Count: 41},
			{Resource: "secrets", Place: "history", State: secrets.Plain, Count: 3},
		},
		Findings: []secrets.Finding{{Resource: "secrets", Namespace: "default", Name: "db-password", Place: "history", State: secrets.Plain, Revision: 17}},
	}
}

func sampleWriters() writersView {
	leases := writeRate{Name: "leases.coordination.k8s.io", Writes: 300, Created: 2, Deleted: 1, PerSec: 30, Flow: 15 << 10}
	total := leases
	total.Name = "all"
	return writersView{Total: total, Resources: []writeRate{leases}, Managers: []writeRate{{Name: "kubelet", Writes: 290, PerSec: 29, Flow: 14 << 10}}}
}

func sampleEvents() []objects.Event {
	at := time.Date(2026, 11, 29, 20, 22, 39, 0, time.UTC)
	kubectl, controller := &objects.Manager{Name: "kubectl-client-side-apply"}, &objects.Manager{Name: "kube-controller-manager", Subresource: "status"}
	events := []objects.Event{
		{Action: objects.Created, Revision: 57, Time: at, Writer: kubectl},
		{Action: objects.Updated, Revision: 59, Time: at.Add(time.Second), Writer: controller, Fields: []string{"status.observedGeneration", "status.replicas"}},
		{
			Action: objects.Updated, Revision: 10060, Time: at.Add(time.Hour), Writer: kubectl,
			Fields: []string{"metadata.annotations[deployment.kubernetes.io/revision]", "spec.replicas", "spec.template.spec.containers[web].image"},
		},
		{Action: objects.Updated, Revision: 10061, Time: at.Add(time.Hour + time.Second), Writer: controller, Fields: []string{"status.lastProbe"}},
		{Action: objects.Updated, Revision: 10062, Time: at.Add(time.Hour + 2*time.Second), Writer: controller, Rewritten: true},
		{Action: objects.Updated, Revision: 10063, Time: at.Add(time.Hour + 3*time.Second), Writer: controller, Fields: []string{"status.lastProbe"}},
		{Action: objects.Deleted, Revision: 10107, Earliest: at.Add(2 * time.Hour), Latest: at.Add(2*time.Hour + 2*time.Second)},
	}
	for i, e := range events {
		for _, path := range e.Fields {
			events[i].Changes = append(events[i].Changes, objects.FieldChange{Path: path, Old: strconv.Itoa(i), New: strconv.Itoa(i + 1)})
		}
	}
	return events
}

func sampleUsage() kubeUsage {
	u := &usage.Usage{Total: usage.Use{Keys: 149, Bytes: 150_000, ManagedBytes: 80_000, Revisions: 445, HistoryBytes: 240_000}}
	u.Resources = []usage.Use{
		{Name: "databases.example.com", Keys: 3, Bytes: 2_600, ManagedBytes: 1_300, Revisions: 211, HistoryBytes: 183_000},
		{Name: "customresourcedefinitions.apiextensions.k8s.io", Keys: 1, Bytes: 147_400, ManagedBytes: 78_700, Revisions: 1, HistoryBytes: 0},
	}
	u.Heaviest = []usage.KeyUse{
		{Key: "/registry/example.com/databases/payments/ledger", Live: true, Bytes: 2500, HistoryBytes: 170_000}, {Key: "/registry/pods/shop/web", Live: true, Bytes: 2500},
	}
	u.Kubernetes = []string{"/registry"}
	return kubeUsageOf(u, databaseSize{Bytes: 664 << 10, InUseBytes: 600 << 10, QuotaBytes: 2 << 30}, kubeDuFlags{by: "resource", top: 20})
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
