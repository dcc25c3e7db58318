package repack

import (
	"encoding/binary"
	"math"
	"slices"
)

// Constants of bbolt's format. A page consists of a header, the headers of its elements, and
// their keys and values. Numbers have the byte order of the machine.
const (
	headerSize = 16 // of a page and of an element, in bytes

	branchPage    = 0x01
	leafPage      = 0x02
	bucketElement = 0x01

	maxElements = math.MaxUint16 - 1
	minChildren = 2 // bbolt panics when it rebalances the only child of a branch
)

// minFill is the percentage of its pages that a node fills before another one begins. With
// large values, a node therefore takes overflow pages instead of wasting the rest of a page.
const minFill = 90

// tree writes a B+ tree from elements with ascending keys. It keeps one node of each level in
// memory.
type tree struct {
	pages    *pageWriter
	flags    uint32 // of the elements in leaves
	leaf     node
	branches []*node // from the lowest level upwards
	leaves   *node   // if set, it lists the leaves instead of the branches, and another tree adopts them
}

// node is a leaf or a branch that is not written yet.
type node struct {
	elements []element
	data     []byte // keys and values
}

type element struct {
	keySize, valueSize uint32
	child              uint64 // only in a branch
}

func (n *node) add(key, value []byte, child uint64) {
	n.elements = append(n.elements, element{uint32(len(key)), uint32(len(value)), child})
	n.data = append(append(n.data, key...), value...)
}

func (n *node) size() int { return headerSize*(1+len(n.elements)) + len(n.data) }

// isFull reports whether an element of this size belongs in the next node.
func (n *node) isFull(bytes, pageSize int) bool {
	room := (n.size() + pageSize - 1) / pageSize * pageSize
	return (n.size()+headerSize+bytes > room && n.size()*100 >= room*minFill) || len(n.elements) == maxElements
}

// put adds an element. Errors are in t.pages.err.
func (t *tree) put(key, value []byte) {
	if t.leaf.isFull(len(key)+len(value), t.pages.size) {
		t.endLeaf()
	}
	t.leaf.add(key, value, 0)
}

// endLeaf writes the leaf, unless it is empty.
func (t *tree) endLeaf() {
	if len(t.leaf.elements) > 0 {
		t.passUp(&t.leaf, 0)
	}
}

// adopt adds leaves that are already written. Their keys are higher than all others.
func (t *tree) adopt(leaves *node) {
	t.endLeaf()
	keys := leaves.data
	for _, e := range leaves.elements {
		t.link(keys[:e.keySize], e.child, 0)
		keys = keys[e.keySize:]
	}
}

// passUp writes a node, adds it to the branch of a level, and empties it.
func (t *tree) passUp(n *node, level int) {
	t.link(n.data[:n.elements[0].keySize], t.write(n), level)
	n.elements, n.data = n.elements[:0], n.data[:0]
}

// link adds a page with this first key to the branch of a level.
func (t *tree) link(key []byte, page uint64, level int) {
	if t.leaves != nil {
		t.leaves.add(key, nil, page)
		return
	}
	if level == len(t.branches) {
		t.branches = append(t.branches, new(node))
	}
	parent := t.branches[level]
	if last := len(parent.elements) - 1; last >= minChildren && parent.isFull(len(key), t.pages.size) {
		// The last child moves to the next branch, which may get only one more.
		moved := parent.elements[last]
		at := len(parent.data) - int(moved.keySize)
		movedKey := slices.Clone(parent.data[at:])
		parent.elements, parent.data = parent.elements[:last], parent.data[:at]
		t.passUp(parent, level+1)
		parent.add(movedKey, nil, moved.child)
	}
	parent.add(key, nil, page)
}

// finish writes the remaining nodes, and returns the root page.
func (t *tree) finish() uint64 {
	if len(t.branches) == 0 {
		return t.write(&t.leaf)
	}
	t.endLeaf()
	for level := 1; level < len(t.branches); level++ { // passUp can add a level
		t.passUp(t.branches[level-1], level)
	}
	root := t.branches[len(t.branches)-1]
	if len(root.elements) < minChildren {
		return root.elements[0].child
	}
	return t.write(root)
}

// write writes a node, and returns its first page.
func (t *tree) write(n *node) uint64 {
	order, kind := binary.NativeEndian, uint16(branchPage)
	if n == &t.leaf {
		kind = leafPage
	}
	id, page := t.pages.next(n.size())
	b := order.AppendUint16(order.AppendUint16(order.AppendUint64(page[:0], id), kind), uint16(len(n.elements)))
	b = order.AppendUint32(b, uint32(len(page)/t.pages.size-1))
	distance := uint32(headerSize * len(n.elements)) // from the header of an element to its key
	for _, e := range n.elements {
		if kind == leafPage {
			b = order.AppendUint32(order.AppendUint32(b, t.flags), distance)
			b = order.AppendUint32(order.AppendUint32(b, e.keySize), e.valueSize)
		} else {
			b = order.AppendUint64(order.AppendUint32(order.AppendUint32(b, distance), e.keySize), e.child)
		}
		distance += e.keySize + e.valueSize - headerSize
	}
	clear(page[len(b)+copy(page[len(b):], n.data):])
	return id
}
