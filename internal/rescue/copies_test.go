package rescue_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
)

func TestACopyOfASourceConfirmsNothing(t *testing.T) {
	t.Parallel()
	w := newTwin(t, kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 1}, 80)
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
			check(os.WriteFile(sources[i].Path, content, 0o600))
		}
		r := must(rescue.Run(t.Context(), sources, rescue.Options{Scratch: dir}))
		if check(r.Close()); r.Result != c.want {
			t.Errorf("%s: the result is %s, want %s", c.name, r.Result, c.want)
		}
	}
}
