package rescue_test

import (
	"bytes"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"unique"
)

// image contains the files below the folder member.
type image map[string]blocks

// blocks is a file. Equal blocks share their memory, and those at its end may be left out if they are zeros.
type blocks struct {
	size int64
	all  []unique.Handle[string]
}

var zeroBlock = unique.Make(string(make([]byte, pageSize)))

func (b blocks) at(i int) unique.Handle[string] {
	if i < len(b.all) {
		return b.all[i]
	}
	return zeroBlock
}

func (b blocks) bytes() []byte {
	all := make([]byte, 0, len(b.all)*pageSize)
	for _, block := range b.all {
		all = append(all, block.Value()...)
	}
	return all
}

var database = filepath.Join("snap", "db")

func blocksOf(content []byte) blocks {
	b := blocks{size: int64(len(content))}
	for block := range slices.Chunk(content, pageSize) {
		b.all = append(b.all, unique.Make(string(block)))
	}
	return b
}

// imageOf reads a data directory, except for the files with the given names.
func imageOf(t *testing.T, dataDir string, except ...string) image {
	const unused = 256 // so many blocks of zeros end a file
	m, piece := image{}, make([]byte, unused*pageSize)
	for _, pattern := range []string{"snap/*", "wal/*.wal*"} {
		for _, path := range must(filepath.Glob(filepath.Join(dataDir, "member", pattern)))(t) {
			if slices.Contains(except, filepath.Base(path)) {
				continue
			}
			f, err := os.Open(path)
			if err != nil { // purged meanwhile
				continue
			}
			var b blocks
			for {
				n, _ := io.ReadFull(f, piece)
				if bytes.Count(piece[:n], []byte{0}) == n {
					break
				}
				b.all = append(b.all, blocksOf(piece[:n]).all...)
			}
			b.size = must(f.Stat())(t).Size()
			m[filepath.Join(filepath.Dir(pattern), filepath.Base(path))] = b
			check(t, f.Close())
		}
	}
	return m
}

// trimmed leaves out the blocks of zeros at the end.
func (b blocks) trimmed() blocks {
	for len(b.all) > 0 && b.all[len(b.all)-1] == zeroBlock {
		b.all = b.all[:len(b.all)-1]
	}
	return b
}

func (m image) write(t *testing.T, dataDir string) string {
	for name, b := range m {
		path := filepath.Join(dataDir, "member", name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o700))
		check(t, os.WriteFile(path, b.trimmed().bytes(), 0o600))
		check(t, os.Truncate(path, b.size))
	}
	return dataDir
}

func matches(t *testing.T, pattern, name string) bool {
	return must(filepath.Match(filepath.FromSlash(pattern), name))(t)
}

// without returns a copy that lacks some files.
func (m image) without(t *testing.T, pattern string) image {
	rest := maps.Clone(m)
	maps.DeleteFunc(rest, func(name string, _ blocks) bool { return matches(t, pattern, name) })
	return rest
}

// with returns a copy in which some files are those of another image.
func (m image) with(t *testing.T, pattern string, other image) image {
	mixed := m.without(t, pattern)
	for name, b := range other {
		if matches(t, pattern, name) {
			mixed[name] = b
		}
	}
	return mixed
}

// withFile returns a copy in which a file has another content.
func (m image) withFile(name string, content []byte) image {
	changed := maps.Clone(m)
	changed[name] = blocksOf(content)
	return changed
}

// withShortWAL returns a copy whose WAL lacks most of the 64 MB of zeros that etcd has allocated. It is much faster to read.
func (m image) withShortWAL(t *testing.T) image {
	changed := maps.Clone(m)
	for name, b := range m {
		if matches(t, "wal/*.wal", name) {
			b = b.trimmed()
			b.size = min(b.size, int64(len(b.all)+16)*pageSize)
			changed[name] = b
		}
	}
	return changed
}

// copyDirectory reads one file after the other from its beginning to its end, while the member goes through frames.
func copyDirectory(r *rand.Rand, frames []image) image {
	names := slices.Sorted(maps.Keys(frames[0]))
	if r.IntN(3) == 0 {
		slices.Reverse(names)
	}
	return copyExtents(frames, extentsOf(frames[len(frames)-1], names))
}

// copyImage reads the extents of all files in the order in which they happen to lie on the disk.
func copyImage(r *rand.Rand, frames []image) image {
	all := extentsOf(frames[len(frames)-1], slices.Sorted(maps.Keys(frames[r.IntN(len(frames))])))
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return copyExtents(frames, all)
}

type extent struct {
	name       string
	first, end int
}

func extentsOf(m image, names []string) (all []extent) {
	const size = 16 // blocks
	for _, name := range names {
		for i, n := 0, len(m[name].all); i < n; i += size {
			all = append(all, extent{name, i, min(i+size, n)})
		}
	}
	return all
}

func copyExtents(frames []image, extents []extent) image {
	last, copied := frames[len(frames)-1], image{}
	for n, e := range extents {
		if _, isBegun := copied[e.name]; !isBegun {
			copied[e.name] = blocks{last[e.name].size, slices.Clone(last[e.name].all)}
		}
		for i := e.first; i < e.end; i++ {
			copied[e.name].all[i] = frames[n*len(frames)/len(extents)][e.name].at(i)
		}
	}
	return copied
}

// dropBlocks is a disk that has confirmed writes, and lost 3 to 50 % of them. Such a block has an earlier content.
func dropBlocks(r *rand.Rand, frames []image) image {
	last, left, share := frames[len(frames)-1], image{}, []int{3, 10, 25, 50}[r.IntN(4)]
	for _, name := range slices.Sorted(maps.Keys(last)) {
		left[name] = blocks{last[name].size, slices.Clone(last[name].all)}
		for i := range left[name].all {
			if r.IntN(100) < share {
				left[name].all[i] = frames[r.IntN(2)*r.IntN(len(frames))][name].at(i)
			}
		}
	}
	return left
}
