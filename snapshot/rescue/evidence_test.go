package rescue_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestEvidenceBesideTheDatabase(t *testing.T) {
	t.Parallel()
	w := newTwin(t, kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 1}, 80)
	t.Run("a copy of a source confirms nothing", func(t *testing.T) { testCopies(t, w) })
	t.Run("a snap file shows that the WAL has lost its end", func(t *testing.T) { testSnapFile(t, w) })
}

func testSnapFile(t *testing.T, w *twin) {
	at := len(w.moments) / 2
	k := newDamagedDir(t, w, rand.New(rand.NewPCG(1, 1)), at, 0, w.moments[at].disks[0])
	for index, want := range map[uint64]rescue.Result{k.lastIndex(): rescue.Complete, k.lastIndex() + 20: rescue.Earlier} {
		dir := k.write(t, filepath.Join(t.TempDir(), "data"))
		check(t, os.WriteFile(filepath.Join(dir, "member", "snap", fmt.Sprintf("%016x-%016x.snap", 2, index)), nil, 0o600))
		r := must(rescue.Run(t.Context(), []rescue.Source{{Path: dir}}, rescue.Options{Scratch: t.TempDir()}))(t)
		check(t, r.Close())
		if r.Result != want {
			t.Errorf("with a snap file of entry %d, the result is %s, want %s", index, r.Result, want)
		}
	}
}

func testCopies(t *testing.T, w *twin) {
	intact := w.backups[len(w.backups)-1].bytes
	damaged := bytes.Clone(intact)
	damaged[len(damaged)-1] ^= 1 // a SHA-256 that does not match
	for _, c := range []struct {
		name  string
		files [][]byte
		want  rescue.Result
	}{
		{"alone", [][]byte{damaged}, rescue.Partial},
		{"with its copy", [][]byte{damaged, damaged}, rescue.Partial},
		{"with the intact original", [][]byte{damaged, intact}, rescue.Earlier},
	} {
		dir := t.TempDir()
		var sources []rescue.Source
		for i, content := range c.files {
			sources = append(sources, rescue.Source{Path: filepath.Join(dir, fmt.Sprint(i))})
			check(t, os.WriteFile(sources[i].Path, content, 0o600))
		}
		r := must(rescue.Run(t.Context(), sources, rescue.Options{Scratch: dir}))(t)
		check(t, r.Close())
		if r.Result != c.want {
			t.Errorf("%s: the result is %s, want %s", c.name, r.Result, c.want)
		}
	}
}
