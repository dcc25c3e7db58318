//go:build bench

package snapshot_test

import (
	"crypto/sha256"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/gendb"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
)

// BenchmarkFiles compares restore, status and hashkv of a 1.4 GB snapshot with etcdutl. It
// reports the ratios x-restore (goal: at most 0.75), x-status and x-hashkv (at most 0.8).
// etcdkit checks the SHA-256 and every revision each time.
func BenchmarkFiles(b *testing.B) {
	dir := b.TempDir()
	db, kit := largeSnapshot(b)
	scratch := filepath.Join(dir, "hashed.db")
	upstream, target := reference.Path(b, reference.Etcdutl), filepath.Join(dir, "data")
	jobs := []struct {
		name         string
		theirs, ours []string
	}{
		{"restore", []string{"snapshot", "restore", db, "--data-dir", target}, []string{"snapshot", "restore", db, "--data-dir", target, "--bump-revision", "none"}},
		{"status", []string{"snapshot", "status", db}, []string{"snapshot", "status", db}},
		{"hashkv", []string{"hashkv", scratch}, []string{"hashkv", db}},
	}
	took := make(map[string][]time.Duration)
	for b.Loop() {
		copyTo(b, db, scratch) // upstream's hashkv changes the file
		for _, j := range jobs {
			took["etcdutl-"+j.name] = append(took["etcdutl-"+j.name], timed(b, target, upstream, j.theirs))
			took[j.name] = append(took[j.name], timed(b, target, kit, j.ours))
		}
	}
	for _, j := range jobs {
		theirs, ours := middleOf(took["etcdutl-"+j.name]), middleOf(took[j.name])
		b.ReportMetric(theirs.Seconds(), "etcdutl-"+j.name+"-s")
		b.ReportMetric(ours.Seconds(), j.name+"-s")
		b.ReportMetric(ours.Seconds()/theirs.Seconds(), "x-"+j.name)
	}
}

// BenchmarkVerify compares snapshot verify of a 1.4 GB file with its SHA-256 alone. The goal for the ratio
// x-sha256 is at most 1.7.
func BenchmarkVerify(b *testing.B) {
	db, kit := largeSnapshot(b)
	var hashing, verifying []time.Duration
	for b.Loop() {
		start := time.Now()
		copyFrom(b, db, sha256.New())
		hashing = append(hashing, time.Since(start))
		verifying = append(verifying, timed(b, "", kit, []string{"snapshot", "verify", db}))
	}
	b.ReportMetric(middleOf(hashing).Seconds(), "sha256-s")
	b.ReportMetric(middleOf(verifying).Seconds(), "verify-s")
	b.ReportMetric(middleOf(verifying).Seconds()/middleOf(hashing).Seconds(), "x-sha256")
}

// largeSnapshot writes a snapshot of 1.4 GB, and builds the program.
func largeSnapshot(b *testing.B) (db, kit string) {
	b.Helper()
	dir := b.TempDir()
	db, kit = filepath.Join(dir, "big.db"), filepath.Join(dir, "etcdkit")
	if err := gendb.Write(b.Context(), db, gendb.Options{Keys: 1_000_000, ValueBytes: 1024, SecretEvery: 10}); err != nil {
		b.Fatal(err)
	}
	if out, err := exec.CommandContext(b.Context(), "go", "build", "-o", kit, "../cmd/etcdkit").CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	return db, kit
}

// timed measures a program and removes the restored data.
func timed(b *testing.B, target, program string, args []string) time.Duration {
	b.Helper()
	start := time.Now()
	out, err := exec.CommandContext(b.Context(), program, args...).CombinedOutput()
	took := time.Since(start)
	if err != nil {
		b.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	if err := os.RemoveAll(target); err != nil {
		b.Fatal(err)
	}
	return took
}

func copyTo(b *testing.B, from, to string) {
	b.Helper()
	dst, err := os.Create(to)
	if err != nil {
		b.Fatal(err)
	}
	defer dst.Close()
	copyFrom(b, from, dst)
}

func copyFrom(b *testing.B, from string, dst io.Writer) {
	b.Helper()
	src, err := os.Open(from)
	if err != nil {
		b.Fatal(err)
	}
	defer src.Close()
	if _, err := io.Copy(dst, src); err != nil {
		b.Fatal(err)
	}
}

func middleOf(all []time.Duration) time.Duration {
	slices.Sort(all)
	return all[len(all)/2]
}
