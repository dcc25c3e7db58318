//go:build bench && linux

package snapshot_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/azuretest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/gendb"
	"github.com/etcdkit/etcdkit/test/support/kubetest"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// Parts of the measured commands.
const (
	benchSave   = `"$KIT" --endpoints "$ETCD" snapshot save --quiet `
	benchEncode = ` --compress zstd --encrypt-to "$RECIPIENT"`
	benchDecode = `age -d -i "$KEY" "$BACKUP"/*/*.db.zst.age | zstd -d`
	// benchBare copies etcd's stream to a store without any check.
	benchBare = envVictim + "='" + barePipe + "' " + envEtcd + `="$ETCD" ` + envURL + `="$BUCKET" "$SELF"`
)

// BenchmarkJobs times the jobs of an operator, each beside upstream's program or a pipe that checks nothing.
// docs/dev/performance.md has its variables and results.
func BenchmarkJobs(b *testing.B) {
	for _, peer := range []string{"age", "zstd", "openssl"} {
		if _, err := exec.LookPath(peer); err != nil {
			fmt.Printf("\nSKIPPED the jobs, because %s is not installed: apt-get install age zstd openssl\n", peer)
			b.SkipNow()
		}
	}
	if given := os.Getenv("BENCH_SNAPSHOT"); given != "" {
		b.Run("given", func(b *testing.B) { benchJobs(b, given) })
		return
	}
	b.Run("generated", func(b *testing.B) { benchJobs(b, generatedSnapshot(b)) })
	b.Run("kubernetes", func(b *testing.B) { benchJobs(b, kubernetesSnapshot(b)) })
}

func benchJobs(b *testing.B, snapshot string) {
	b.Helper()
	r := newRig(b, snapshot)
	b.Run("save", r.save)
	b.Run("save-S3", r.saveToS3)
	b.Run("save-Azure", r.saveToAzure)
	b.Run("writes", r.writes)
	r.run(b, benchSave+`"$BACKUP/"`+benchEncode)
	r.etcd.Kill()
	r.run(b, `rm -r "$DATA"`)

	for _, job := range []struct {
		name, ours string
		theirs     *contender
	}{
		{"verify", `snapshot verify "$BACKUP/" --identity "$KEY"`, newContender("age, zstd, openssl", nil, benchDecode+" | openssl dgst -sha256")},
		{
			"restore", `snapshot restore "$BACKUP/" --identity "$KEY" --data-dir "$OUT/data"`,
			newContender("age, zstd, etcdutl", nil, benchDecode+` >"$OUT/db"`, `"$UTL" snapshot restore "$OUT/db" --data-dir "$OUT/data"`),
		},
		{"verify-plain", `snapshot verify "$DB"`, newContender("openssl", nil, `openssl dgst -sha256 "$DB"`)},
		{"restore-plain", `snapshot restore "$DB" --data-dir "$OUT/data"`, newContender("etcdutl", nil, `"$UTL" snapshot restore "$DB" --data-dir "$OUT/data"`)},
		{"status", `snapshot status "$DB"`, newContender("etcdutl", nil, `"$UTL" snapshot status "$DB"`)},
		// Upstream's hashkv changes the file.
		{"hashkv", `hashkv "$DB"`, &contender{name: "etcdutl", prepare: `cat "$DB" >"$OUT/db" && sync`, steps: []string{`"$UTL" hashkv "$OUT/db"`}}},
	} {
		b.Run(job.name, func(b *testing.B) {
			if strings.Contains(job.ours, "$DB") {
				r.run(b, `cat "$DB"`) // fills the page cache
			}
			r.compare(b, append(withEarlier(job.name, job.theirs, `"$KIT" `+job.ours), job.theirs)...)
		})
	}
}

// withEarlier returns a command of etcdkit, and the same for the program that BENCH_BEFORE names.
func withEarlier(name string, beside *contender, line string) []*contender {
	all := []*contender{newContender(name, beside, line)}
	if os.Getenv("BENCH_BEFORE") != "" {
		all = append(all, newContender(name+", before", beside, strings.Replace(line, "$KIT", "$BENCH_BEFORE", 1)))
	}
	return all
}

// rig is an etcd with a large database, and a shell whose variables name the programs and files.
type rig struct {
	shell
	etcd   *etcdtest.Server
	client *clientv3.Client
}

func newRig(b *testing.B, snapshot string) *rig {
	b.Helper()
	dir := b.TempDir()
	servers := etcdtest.NewServers(b, etcdtest.ServerOptions{Fsync: true, Flags: []string{"--quota-backend-bytes=20000000000"}})
	r := &rig{etcd: servers.Members[0]}
	r.set("KIT=../bin/etcdkit", "CTL="+reference.Path(b, reference.Etcdctl), "UTL="+reference.Path(b, reference.Etcdutl), "SELF="+os.Args[0],
		"DB="+snapshot, "ETCD="+r.etcd.Endpoint, "DATA="+r.etcd.DataDir, "OUT="+b.TempDir(), "BACKUP="+dir+"/backup",
		"KEY="+dir+"/key", "XDG_STATE_HOME="+dir, "AZURE_STORAGE_CONNECTION_STRING=")
	r.run(b, `age-keygen -o "$KEY"`)
	recipient, err := exec.CommandContext(b.Context(), "age-keygen", "-y", dir+"/key").Output()
	if err != nil {
		b.Fatal(err)
	}
	r.set("RECIPIENT=" + strings.TrimSpace(string(recipient)))
	r.run(b, `"$KIT" snapshot restore "$DB" --data-dir "$DATA" --bump-revision none --name `+r.etcd.Name+
		" --initial-cluster "+servers.InitialCluster()+" --initial-advertise-peer-urls "+r.etcd.PeerURL)
	r.etcd.Launch()
	r.run(b, `until "$CTL" --endpoints "$ETCD" endpoint health; do ((SECONDS < 600)) || exit 1; done`) // 8 GB take minutes
	r.client = etcdtest.Client(b, r.etcd.Endpoint)
	return r
}

// generatedSnapshot writes a database without history or free pages. A million keys take 1.4 GB.
func generatedSnapshot(b *testing.B) string {
	b.Helper()
	file := filepath.Join(b.TempDir(), "large.db")
	if err := gendb.Write(b.Context(), file, gendb.Options{Keys: benchNumber(b, "BENCH_KEYS", "1000000"), ValueBytes: 1024, SecretEvery: 10, Text: true}); err != nil {
		b.Fatal(err)
	}
	return file
}

// kubernetesSnapshot lets a real API server fill a database.
func kubernetesSnapshot(b *testing.B) string {
	b.Helper()
	file := filepath.Join(b.TempDir(), "kubernetes.db")
	step := &stoppedEarly{B: b} // the control plane must not share the cores with the jobs
	defer step.stop()
	plane := kubetest.Start(step, "--etcd-compaction-interval=0")
	plane.Churn(b, int64(benchNumber(b, "BENCH_KUBERNETES_MB", "350"))*1e6)
	if err := os.WriteFile(file, plane.Snapshot(b), 0o600); err != nil {
		b.Fatal(err)
	}
	return file
}

// stoppedEarly is a benchmark whose cleanups run at stop.
type stoppedEarly struct {
	*testing.B
	cleanups []func()
}

func (s *stoppedEarly) Cleanup(cleanup func()) { s.cleanups = append(s.cleanups, cleanup) }

func (s *stoppedEarly) stop() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
}

// save compares the backup of the guide, and cheaper ones, with the programs that do the same work. "save -" is etcd's
// stream alone, which no save can beat.
func (r *rig) save(b *testing.B) {
	const toDirectory = benchSave + `"$OUT/"`
	theirs := newContender("etcdctl", nil, `"$CTL" --endpoints "$ETCD" snapshot save "$OUT/db"`)
	encoded := newContender("etcdctl, zstd, age", nil, theirs.steps[0], `zstd -T2 <"$OUT/db" | age -r "$RECIPIENT" >"$OUT/db.zst.age"`)
	r.compare(b, slices.Concat(withEarlier("encrypted", encoded, toDirectory+benchEncode), []*contender{encoded},
		withEarlier("plain", theirs, benchSave+`"$OUT/db"`), []*contender{newContender("save -", theirs, benchSave+"-"), theirs})...)
}

func (r *rig) saveToS3(b *testing.B) {
	s3 := s3test.Start(b, s3test.Options{})
	r.set(append(s3.Environ(), "BUCKET="+s3.Bucket(b))...)
	bare := newContender("compressed upload", nil, envCompress+"=zstd "+envS3+"="+s3.URL+" "+benchBare)
	r.compare(b, newContender("save", bare, benchSave+`"s3://$BUCKET/etcd/" --keep-last 1 --s3-endpoint `+s3.URL+benchEncode), bare)
}

func (r *rig) saveToAzure(b *testing.B) {
	azure := azuretest.Start(b)
	r.set("BUCKET="+azure.Container(b), "AZURE_STORAGE_CONNECTION_STRING=AccountName="+azuretest.Account+";AccountKey="+azure.Key+";BlobEndpoint="+azure.URL)
	bare := newContender("upload", nil, benchBare)
	r.compare(b, newContender("save", bare, benchSave+`"azblob://$BUCKET/" --allow-clear-text`), bare)
}

// writes shows how long the writes of a client take during a save. The shipped units run with a niceness of 10.
func (r *rig) writes(b *testing.B) {
	save := benchSave + `"$OUT/"` + benchEncode
	all := append(withEarlier("save", nil, save), newContender("nice save", nil, "nice -n 10 "+save), newContender("nothing", nil, "sleep 2"),
		newContender("etcdctl", nil, `"$CTL" --endpoints "$ETCD" snapshot save "$OUT/db"`))
	took := map[*contender][]time.Duration{}
	for range benchRounds(b) {
		for _, c := range all {
			r.clean(b)
			took[c] = append(took[c], r.putsDuring(b, c)...)
		}
	}
	fmt.Println()
	for _, c := range all {
		fmt.Printf("%-12s %6.2f s, %5d writes: p50 %.1f ms, p99 %.1f ms, longest %.0f ms\n", c.name, percentile(c.wall, 50).Seconds(), len(took[c]),
			1e3*percentile(took[c], 50).Seconds(), 1e3*percentile(took[c], 99).Seconds(), 1e3*slices.Max(took[c]).Seconds())
	}
	b.ReportMetric(0, "ns/op")
}

// putsDuring writes 1 KiB up to a hundred times a second while c runs, and returns the time of each write.
func (r *rig) putsDuring(b *testing.B, c *contender) (took []time.Duration) {
	b.Helper()
	var writing sync.WaitGroup
	defer writing.Wait()
	running, stop := context.WithCancel(b.Context())
	defer stop()
	writing.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); running.Err() == nil; <-tick {
			start := time.Now()
			if _, err := r.client.Put(b.Context(), "/registry/leases/bench", strings.Repeat("v", 1024)); err != nil {
				b.Errorf("put: %v", err)
			}
			took = append(took, time.Since(start))
		}
	})
	r.measure(b, c)
	stop()
	writing.Wait()
	return took
}
