package usage

import (
	"bytes"
	"iter"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// part has the revisions of a part of the keyspace.
type part struct {
	first     int64 // revision of the first record
	revisions []revision
}

// revision is what counts of a stored revision.
type revision struct {
	id      mvccdb.KeyID
	group   uint32
	bytes   uint32
	managed uint32
	deleted bool
}

// digest returns the revisions of a part of the keyspace. Several goroutines may call it
// at the same time.
func (c *counter) digest(records iter.Seq[*keyspace.Record]) *part {
	p := c.parts.Get().(*part)
	*p = part{revisions: p.revisions[:0]}
	l := c.idleLocator()
	defer c.release(l)
	for r := range records {
		if p.first == 0 {
			p.first = r.ModRevision
		}
		d := l.locate(r.Key)
		if c.detect && !r.Deleted { // a deletion has no value
			l.addEvidence(d, r)
		}
		if !bytes.HasPrefix(r.Key, []byte(c.opts.Prefix)) {
			continue
		}
		rev := revision{id: c.keys.ID(r.Key), group: d.group, bytes: uint32(len(r.Key) + len(r.Value)), deleted: r.Deleted}
		if c.opts.Writer != nil && d.names[byResource] != "" && !r.Deleted {
			manager, managed := c.opts.Writer(d.key, r.Key, r.Value)
			rev.group, rev.managed = l.writtenBy(d, manager), uint32(managed)
		}
		p.revisions = append(p.revisions, rev)
	}
	return p
}

// locator finds the groups of keys. It remembers those of each directory, because most
// keys are in a few of them. Only one goroutine uses it at a time.
type locator struct {
	*counter
	directories map[string]*directory
	found       kube.Finder
}

// maxDirectories is the number of directories that a locator remembers.
const maxDirectories = 10_000

// directory has what all keys of a directory share.
type directory struct {
	key     kube.Key // without a name
	names   groupNames
	group   uint32
	writers map[string]uint32 // groups by field manager
	cached  bool              // used for more than one key
	known   bool              // the prefix of Kubernetes is certain, so locator.found needs no more keys
}

// idleLocator returns a locator that no other goroutine uses.
func (c *counter) idleLocator() *locator {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := len(c.idle) - 1; last >= 0 {
		l := c.idle[last]
		c.idle = c.idle[:last]
		return l
	}
	return &locator{counter: c, directories: make(map[string]*directory)}
}

func (c *counter) release(l *locator) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = append(c.idle, l)
}

// locate returns the directory of a key.
func (l *locator) locate(key []byte) *directory {
	dir, ok := kube.Directory(key)
	if ok {
		if d := l.directories[string(dir)]; d != nil {
			return d
		}
	}
	d := &directory{names: groupNames{byPrefix: prefixOf(key, l.opts.Depth)}, cached: ok}
	k, isKubernetes := kube.Locate(l.kubernetes, key)
	if isKubernetes {
		d.names[byResource], d.names[byNamespace] = k.GroupResource(), k.Namespace
		d.key, d.key.Name = k, ""
	}
	d.group = l.group(d.names, k.Prefix)
	if ok {
		if len(l.directories) == maxDirectories {
			clear(l.directories)
		}
		l.directories[string(dir)] = d
	}
	return d
}

// addEvidence passes a key in d to the search for the prefixes of Kubernetes.
func (l *locator) addEvidence(d *directory, r *keyspace.Record) {
	if !d.known {
		l.found.Add(r.Key, r.Value)
		d.known = d.cached && l.found.Knows(r.Key)
	}
}

// writtenBy returns the group of the keys in a directory that a field manager wrote last.
func (l *locator) writtenBy(d *directory, manager []byte) uint32 {
	group, ok := d.writers[string(manager)]
	if !ok {
		names := d.names
		names[byManager] = string(manager)
		group = l.group(names, "")
		if d.writers == nil {
			d.writers = make(map[string]uint32)
		}
		d.writers[names[byManager]] = group
	}
	return group
}

// group returns the number of a combination of groups. prefix is that of Kubernetes, or
// "".
func (c *counter) group(names groupNames, prefix string) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if prefix != "" {
		c.used[prefix] = true
	}
	number, ok := c.numbers[names]
	if !ok {
		number = uint32(len(c.names))
		c.names, c.numbers[names] = append(c.names, names), number
	}
	return number
}

// prefixOf returns the first depth parts of a key, including the slash after them.
func prefixOf(key []byte, depth int) string {
	end := 0
	for range depth {
		from := end
		if from == 0 && len(key) > 0 && key[0] == '/' {
			from = 1
		}
		slash := bytes.IndexByte(key[from:], '/')
		if slash < 0 {
			break
		}
		end = from + slash + 1
	}
	return string(key[:end])
}
