//go:build bench && linux

package archiver_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/gendb"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

const (
	baseKeys   = 1_150_000 // with 1 KiB, the base has 1.4 GB
	logChanges = 1_000_000
	replayed   = 100_000 // changes that are sent to a live etcd
)

// restoreRounds is high because the time of a single restore can vary by a factor of two on a virtual disk.
const restoreRounds = 9

// pod returns the i-th key of the base, and a value.
func pod(random *rand.ChaCha8, i int) (key string, value []byte) {
	value = []byte(fmt.Sprintf("%-1024s", "k8s\x00\n\x0c\n\x02v1\x12\x03Pod\x12"))
	_, _ = random.Read(value[512:]) // never fails
	return fmt.Sprintf("/registry/pods/ns-%d/pod-%07d", i%97, i), value
}

// changedKey returns the key of the n-th change, and whether it is deleted.
type changedKey func(random *rand.ChaCha8, n int) (key string, deleted bool)

// anyPod changes a pod at random, so nearly every page of the base changes.
func anyPod(random *rand.ChaCha8, _ int) (string, bool) {
	i := int(random.Uint64() % baseKeys)
	return fmt.Sprintf("/registry/pods/ns-%d/pod-%07d", i%97, i), false
}

// likeKubernetes mostly renews the leases of nodes, updates every tenth pod, and creates events, which are deleted later.
func likeKubernetes(random *rand.ChaCha8, n int) (string, bool) {
	const nodes, events = 5_000, 100_000
	switch i := int(random.Uint64() % (baseKeys / 10)); {
	case n%20 < 12:
		return fmt.Sprintf("/registry/leases/kube-node-lease/node-%04d", i%nodes), false
	case n%20 < 16:
		return fmt.Sprintf("/registry/pods/ns-%d/pod-%07d", 10*i%97, 10*i), false
	case n%20 < 18 || n/20 < events/2:
		return fmt.Sprintf("/registry/events/default/event-%07d", n), false
	default:
		return fmt.Sprintf("/registry/events/default/event-%07d", n-10*events-2), true
	}
}

// writeLog writes changes after a base with one revision for each pod.
func writeLog(b *testing.B, repo store.Store, next changedKey) *changelog.Log {
	b.Helper()
	log := &changelog.Log{Repository: repo, ClusterID: "00000000000000aa", Lineage: "l"}
	random := rand.NewChaCha8([32]byte{1})
	at := changelog.Origin{ClusterID: log.ClusterID, Lineage: log.Lineage, First: baseKeys + 2}
	for end := at.First + logChanges; at.First < end; {
		var data bytes.Buffer
		w, err := changelog.NewSegment(&data, at, changelog.Writer{Run: "0123abcd"}, codec.Codec{Compression: "zstd"})
		fail(b, err)
		for rev := at.First; rev < end && w.ContentBytes() < watch.DefaultMaxBytes; rev++ {
			fail(b, w.Event(changeOf(b, random, rev, next)))
		}
		m, err := w.Seal()
		fail(b, err)
		fail(b, m.Store(b.Context(), repo, &data))
		at.First, at.Previous = m.Last+1, m.StoredSHA256
	}
	return log
}

// changeOf returns the change of a revision as etcd stores it.
func changeOf(b *testing.B, random *rand.ChaCha8, rev int64, next changedKey) *mvccdb.Record {
	b.Helper()
	key, deleted := next(random, int(rev)-baseKeys-2)
	raw, kv := mvcc.RevToBytes(mvcc.Revision{Main: rev}, mvcc.NewRevBytes()), &mvccpb.KeyValue{Key: []byte(key)}
	if deleted {
		raw = append(raw, 't')
	} else {
		_, value := pod(random, 0)
		kv = &mvccpb.KeyValue{Key: []byte(key), Value: value, CreateRevision: 2, ModRevision: rev, Version: rev}
	}
	value, err := proto.Marshal(kv)
	fail(b, err)
	r, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: raw, RawValue: value})
	fail(b, err)
	return &r
}

// cost is what a function needs.
type cost struct{ took, processor time.Duration }

func costOf(b *testing.B, fn func()) cost {
	b.Helper()
	times := func() time.Duration {
		var self unix.Rusage
		fail(b, unix.Getrusage(unix.RUSAGE_SELF, &self))
		return time.Duration(self.Utime.Nano() + self.Stime.Nano())
	}
	unix.Sync() // what was written or deleted before
	runtime.GC()
	before, start := times(), time.Now()
	fn()
	return cost{time.Since(start), times() - before}
}

// highestHeap calls fn, and returns the most memory that its objects used at a garbage collection.
func highestHeap(fn func()) (highest uint64) {
	done, ended := make(chan struct{}), make(chan struct{})
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtime.GC()
	metrics.Read(sample)
	before := sample[0].Value.Uint64()
	go func() {
		defer close(ended)
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			metrics.Read(sample)
			highest = max(highest, sample[0].Value.Uint64())
			select {
			case <-tick.C:
			case <-done:
				return
			}
		}
	}()
	fn()
	close(done)
	<-ended
	return highest - min(before, highest)
}

// BenchmarkRestore restores a base of 1.4 GB with a million changes in the log, and without them, in turn. It also reads
// the log alone, and sends a part of the changes to a live etcd, as other programs do it.
func BenchmarkRestore(b *testing.B) {
	dir := b.TempDir()
	path, random := filepath.Join(dir, "base.db"), rand.NewChaCha8([32]byte{2})
	fail(b, gendb.Write(b.Context(), path, gendb.Options{Keys: baseKeys, Object: func(i int) (string, []byte) { return pod(random, i) }}))
	// etcd's metrics refer to the last store, whose index would make each garbage collection slow.
	fail(b, gendb.Write(b.Context(), filepath.Join(dir, "small.db"), gendb.Options{Keys: 1}))
	compressed, base := storeBase(b, path, "zstd"), storeBase(b, path, "")
	b.Run("like-Kubernetes", func(b *testing.B) { benchmarkRestore(b, compressed, likeKubernetes) })
	b.Run("any-pod", func(b *testing.B) { benchmarkRestore(b, compressed, anyPod) })
	b.Run("uncompressed-like-Kubernetes", func(b *testing.B) { benchmarkRestore(b, base, likeKubernetes) })
	b.Run("uncompressed-any-pod", func(b *testing.B) { benchmarkRestore(b, base, anyPod) })
	b.Run("live-etcd", func(b *testing.B) { benchmarkReplay(b, base) })
}

// storedBase is a backup in a repository.
type storedBase struct {
	repository.Backup
	repo store.Store
}

// storeBase stores a snapshot in a new repository.
func storeBase(b *testing.B, path, compression string) *storedBase {
	b.Helper()
	f, err := os.Open(path)
	fail(b, err)
	defer f.Close()
	out, in := io.Pipe()
	plain, stored := stream.NewCounted(f), stream.NewCounted(out)
	w, err := codec.Codec{Compression: compression}.NewWriter(in)
	fail(b, err)
	go func() { in.CloseWithError(errors.Join(codec.Copy(w, plain), w.Close())) }()
	base := &storedBase{repo: store.NewFolder(b.TempDir())}
	base.Manifest = repository.Manifest{Name: "base", Data: "base.db", ClusterID: "00000000000000aa", Revision: baseKeys + 1}
	_, err = base.repo.Put(b.Context(), base.Key(base.Data), stored, store.PutOptions{})
	fail(b, err)
	base.SnapshotBytes, base.SnapshotSHA256, base.StoredSHA256 = plain.N, plain.Sum(), stored.Sum()
	return base
}

// restoreBase restores a base and the changes after it. It reads the base as snapshot restore does.
func restoreBase(b *testing.B, base *storedBase, opts restore.Options, changes restore.ChangeLog) {
	b.Helper()
	opened, err := base.Open(b.Context(), base.repo, repository.OpenOptions{})
	fail(b, err)
	defer opened.Close()
	opened.Changes = changes
	_, err = restore.Run(b.Context(), opened.Source(), opts)
	fail(b, err)
}

func benchmarkRestore(b *testing.B, base *storedBase, next changedKey) {
	dir := b.TempDir()
	log := writeLog(b, store.NewFolder(filepath.Join(dir, "repo")), next)
	restored := filepath.Join(dir, "restored")
	single := func(revision int64) restore.Options {
		fail(b, os.RemoveAll(restored))
		opts := snapshottest.Single(restored)
		opts.ToRevision = revision
		return opts
	}
	var took, processor []float64
	var heap uint64
	for range restoreRounds {
		opts := single(0)
		plain := costOf(b, func() { restoreBase(b, base, opts, nil) })
		reading := costOf(b, func() {
			fail(b, log.Each(b.Context(), baseKeys+1, changelog.End, func(*mvccdb.Record) error { return nil }, func(int64, int64) error { return nil }))
		})
		var withLog cost
		opts = single(baseKeys + 1 + logChanges)
		heap = max(heap, highestHeap(func() {
			withLog = costOf(b, func() { restoreBase(b, base, opts, log) })
		}))
		b.Logf("the base alone: %s (processor %s); reading the change log: %s (%s); both: %s (%s)", plain.took, plain.processor, reading.took, reading.processor, withLog.took, withLog.processor)
		took = append(took, withLog.took.Seconds()/(1.5*plain.took.Seconds()+reading.took.Seconds()))
		processor = append(processor, withLog.processor.Seconds()/(1.5*plain.processor.Seconds()+reading.processor.Seconds()))
	}
	b.ReportMetric(median(took), "time/allowed")
	b.ReportMetric(median(processor), "CPU/allowed")
	b.ReportMetric(float64(heap)/baseKeys, "B/key")
	b.ReportMetric(0, "ns/op")
}

// benchmarkReplay sends changes to a live etcd that was restored from the base.
func benchmarkReplay(b *testing.B, base *storedBase) {
	servers := etcdtest.NewServers(b, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=8000000000"}})
	restoreBase(b, base, snapshottest.MemberOf(servers, 0), nil)
	servers.Start()
	client := etcdtest.Client(b, servers.Endpoints()...)
	live := costOf(b, func() {
		var wg sync.WaitGroup
		for writer := range loadClients {
			wg.Go(func() {
				random := rand.NewChaCha8([32]byte{byte(writer)})
				for range replayed / loadClients {
					key, value := pod(random, int(random.Uint64()%baseKeys))
					if _, err := client.Put(b.Context(), key, string(value)); err != nil {
						b.Errorf("put: %v", err)
						return
					}
				}
			})
		}
		wg.Wait()
	})
	b.ReportMetric(live.took.Seconds()*logChanges/replayed, "s/million-changes")
	b.ReportMetric(0, "ns/op")
}
