//go:build bench

package everycommand_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/gendb"
	"github.com/etcdkit/etcdkit/test/support/genkube"
)

// etcdkit returns the program that make bench builds.
func etcdkit(b *testing.B) rival {
	b.Helper()
	bin, err := filepath.Abs("../../bin/etcdkit")
	if err != nil {
		b.Fatal(err)
	}
	return rival{"etcdkit", bin}
}

// BenchmarkKubeGet lists 100,000 pods as a table, from a file and from a server. The goals
// are a first line within a second, at most 96 MiB, and less time than a program with
// Kubernetes' own Go types needs to write the same pods as JSON.
func BenchmarkKubeGet(b *testing.B) {
	file := podsFile(b)
	ours := etcdkit(b)
	servers := etcdtest.NewServers(b, etcdtest.ServerOptions{})
	m := servers.Members[0]
	ours.measure(b, "", "snapshot", "restore", file, "--data-dir", m.DataDir, "--name", m.Name,
		"--initial-cluster", servers.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL)
	servers.Start()
	for name, source := range map[string][]string{"file": {"--from", file}, "live": {"--endpoints", m.Endpoint}} {
		b.Run(name, func(b *testing.B) {
			args := append([]string{"kube", "get", "pods", "-A"}, source...)
			for range b.N {
				cost := ours.measure(b, "", args...)
				b.ReportMetric(cost.wall.Seconds(), "s")
				b.ReportMetric(cost.peakMiB, "MiB")
				b.ReportMetric(ours.firstLine(b, args...).Seconds(), "first-line-s")
				if name == "file" {
					theirs := typed(b).measure(b, "", file)
					b.ReportMetric(cost.wall.Seconds()/theirs.wall.Seconds(), "wall/types")
					b.ReportMetric(cost.cpu.Seconds()/theirs.cpu.Seconds(), "cpu/types")
				}
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// typed builds the program that decodes objects with Kubernetes' own Go types.
func typed(b *testing.B) rival {
	b.Helper()
	program := filepath.Join(b.TempDir(), "typed")
	build := exec.CommandContext(b.Context(), "go", "build", "-o", program, ".")
	build.Dir = "../../objects/testdata/typed"
	if out, err := build.CombinedOutput(); err != nil {
		b.Fatalf("build the program with Kubernetes' types: %v\n%s", err, out)
	}
	return rival{"typed", program}
}

// realObjects returns objects of a resource, or all if resource is "", as an API server
// stores them.
func realObjects(b *testing.B, resource string) (all []sample.Object) {
	b.Helper()
	cluster, err := sample.NewCluster(time.Now())
	if err != nil {
		b.Fatal(err)
	}
	known := make(map[string]bool) // a transaction must not have the same key twice
	for _, o := range cluster.Objects() {
		if strings.HasPrefix(o.Key, path.Join(sample.Prefix, resource)+"/") && !known[o.Key] {
			all, known[o.Key] = append(all, o), true
		}
	}
	return all
}

// podsFile writes a snapshot of 100,000 pods.
func podsFile(b *testing.B) string {
	b.Helper()
	pods := realObjects(b, "pods")
	file := filepath.Join(b.TempDir(), "pods.db")
	err := gendb.Write(b.Context(), file, gendb.Options{Keys: 100_000, Object: func(i int) (string, []byte) {
		return fmt.Sprintf("/registry/pods/team-%d/web-%d", i%20, i), pods[i%len(pods)].Value
	}})
	if err != nil {
		b.Fatal(err)
	}
	return file
}

// firstLine returns the time until a program has printed a line.
func (r rival) firstLine(b *testing.B, args ...string) time.Duration {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), r.path, args...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	_, err = bufio.NewReader(out).ReadString('\n')
	took := time.Since(began)
	if err != nil {
		b.Fatalf("%s %v: %v", r.name, args, err)
	}
	_ = out.Close()
	_ = cmd.Wait() // it fails, because its output was closed
	return took
}

// BenchmarkKeys runs the commands that remember something of each key, on a file of
// benchKeys objects that was compacted like that of an API server: 1.7 GB for a million. It
// reports the memory of each key beyond that of a small file: the goal is 32 bytes, and 48
// for du. kube du may take 1.5 times as long as db du.
func BenchmarkKeys(b *testing.B) {
	ours, dir := etcdkit(b), b.TempDir()
	large, small, data := filepath.Join(dir, "large.db"), filepath.Join(dir, "small.db"), filepath.Join(dir, "data")
	writeObjects(b, large, benchCount(b))
	writeObjects(b, small, 1000)
	var reference cost // of db du
	for _, args := range [][]string{
		{"snapshot", "status"}, {"db", "info"}, {"snapshot", "restore", "--data-dir", data}, {"db", "du"}, {"kube", "du", "--from"},
	} {
		name := strings.Join(args[:2], " ")
		b.Run(name, func(b *testing.B) {
			for range b.N {
				before := ours.measure(b, "", append(args, small)...)
				if err := os.RemoveAll(data); err != nil {
					b.Fatal(err)
				}
				cost := ours.measure(b, "", append(args, large)...)
				if err := os.RemoveAll(data); err != nil {
					b.Fatal(err)
				}
				b.ReportMetric((cost.peakMiB-before.peakMiB)*(1<<20)/float64(benchCount(b)), "B/key")
				b.ReportMetric(cost.wall.Seconds(), "s")
				switch {
				case name == "db du":
					reference = cost
				case name == "kube du" && reference.wall > 0:
					b.ReportMetric(cost.wall.Seconds()/reference.wall.Seconds(), "wall/db-du")
					b.ReportMetric(cost.cpu.Seconds()/reference.cpu.Seconds(), "cpu/db-du")
				}
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// writeObjects writes a snapshot of objects of all resources. A cluster has only one lease for each API server.
func writeObjects(b *testing.B, file string, count int) {
	b.Helper()
	objects := slices.DeleteFunc(realObjects(b, ""), func(o sample.Object) bool { return strings.Contains(o.Key, "/masterleases/") })
	err := gendb.Write(b.Context(), file, gendb.Options{Keys: count, Compacted: true, Object: func(i int) (string, []byte) {
		o := objects[i%len(objects)]
		return fmt.Sprintf("%s-%d", o.Key, i), o.Value
	}})
	if err != nil {
		b.Fatal(err)
	}
}

// BenchmarkKubeWriters counts 2,000 writes a second. The goal is half a core.
func BenchmarkKubeWriters(b *testing.B) {
	const rate, period = 2000, 10 * time.Second
	objects := realObjects(b, "")
	endpoint := etcdtest.StartServers(b, etcdtest.ServerOptions{}).Members[0].Endpoint
	client := etcdtest.Client(b, endpoint)
	if err := genkube.Fill(b.Context(), client, objects); err != nil {
		b.Fatal(err)
	}
	for range b.N {
		ctx, stop := context.WithCancel(b.Context())
		written := make(chan int)
		go func() { written <- write(ctx, client, objects, rate) }()
		began := time.Now()
		cost := etcdkit(b).measure(b, "", "--endpoints", endpoint, "kube", "writers", "--for", period.String())
		stop()
		b.ReportMetric(float64(<-written)/time.Since(began).Seconds(), "writes/s")
		b.ReportMetric(cost.cpu.Seconds()/cost.wall.Seconds(), "cores")
	}
	b.ReportMetric(0, "ns/op")
}

// write writes objects at a rate per second until ctx ends, and returns their number.
func write(ctx context.Context, client *clientv3.Client, objects []sample.Object, rate int) (written int) {
	const perTransaction = 20 // so that the disk is not the limit
	tick := time.NewTicker(time.Second * perTransaction / time.Duration(rate))
	defer tick.Stop()
	for {
		ops := make([]clientv3.Op, perTransaction)
		for i := range ops {
			o := objects[(written+i)%len(objects)]
			ops[i] = clientv3.OpPut(o.Key, string(o.Value))
		}
		if _, err := client.Txn(ctx).Then(ops...).Commit(); err != nil {
			return written
		}
		written += perTransaction
		select {
		case <-ctx.Done():
			return written
		case <-tick.C:
		}
	}
}
