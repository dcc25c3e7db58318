package kube

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// maxParts is the maximum number of parts in a prefix. "/a/b/c/d" has four.
	maxParts = 16
	// maxCandidates is the maximum number of prefixes that a Finder remembers. It
	// keeps the shortest ones, so the order of the keys does not matter.
	maxCandidates = 4096
)

// Finder detects the etcd prefixes of Kubernetes from keys and values. There may
// be several, because some hosts keep many control planes in one etcd.
//
// The result depends only on the set of keys and values, not on their order, on
// repetitions, or on how they were divided among Finders that are merged later.
// Do not add deletions, because they prove nothing. The zero value is ready to
// use.
type Finder struct {
	certain candidates[proof]           // prefixes with a value that only an API server writes
	likely  candidates[map[string]bool] // kinds of JSON objects, which other programs may write as well
	last    string                      // a certain prefix, kept because most keys in a row share it
	isLast  bool
	core    candidates[bool] // prefixes with an object of the core group in JSON or YAML that is not a custom resource; true for a Secret
	deep    string           // the first key with too many parts to judge
}

// proof is the evidence for a prefix.
type proof struct {
	protobuf bool // a value is in protobuf, which API servers use only for built-in resources
	fits     bool // a key has the right number of parts for an object of its resource
}

// Add adds a stored key and its value. The first 512 bytes of the value are
// enough.
func (f *Finder) Add(key, value []byte) {
	if f.Knows(key) {
		return
	}
	certain := isStorage(value)
	if !certain && !isStorageJSON(value) && !isCoreYAML(value) {
		return // other programs may use the same words in their keys
	}
	prefix, kind, fits, ok := splitAtKind(key)
	if !fits && isTooDeep(key) {
		f.addTooDeep(key)
	}
	switch {
	case !ok:
	case certain:
		known := f.certain.at(prefix)
		known.protobuf = known.protobuf || IsProtobuf(value)
		known.fits = known.fits || fits
		// A prefix that may be an API group needs a value in protobuf.
		f.last, f.isLast = prefix, known.protobuf && known.fits && !hasResourceName(prefix)
	default:
		kinds := f.likely.at(prefix)
		if *kinds == nil {
			*kinds = make(map[string]bool)
		}
		(*kinds)[kind] = true
		if isCoreJSON(value) || isCoreYAML(value) {
			secret := f.core.at(prefix)
			*secret = *secret || (fits && kind == "secrets")
		}
	}
}

// Knows reports whether the prefix of a key is already certain, so that Add ignores it.
func (f *Finder) Knows(key []byte) bool { return f.isLast && IsBuiltInObject(f.last, key) }

// question returns the prefix and the resource that the value of a key can be evidence for.
func (f *Finder) question(key []byte) (prefix, kind string, ok bool) {
	if f.Knows(key) {
		return "", "", false
	}
	prefix, kind, fits, ok := splitAtKind(key)
	if !fits && isTooDeep(key) {
		return "(too deep)", "", true // no prefix has this name
	}
	return prefix, kind, ok
}

// settled returns those of Prefixes that further evidence cannot remove as a guess or as an API group.
func (f *Finder) settled() map[string]bool {
	all := map[string]bool{}
	for _, prefix := range f.Prefixes() {
		proof := f.certain.all[prefix]
		mayBeGroup := isGroup(prefix) && (proof == nil || !proof.protobuf) && f.core.all[prefix] == nil
		all[prefix] = (proof == nil || proof.fits) && !mayBeGroup
	}
	return all
}

func isTooDeep(key []byte) bool { return bytes.Count(key, []byte("/")) > maxParts }

// hasResourceName reports whether a part of prefix is the name of a resource, so
// that a key below it can be split in two ways.
func hasResourceName(prefix string) bool {
	return slices.ContainsFunc(strings.Split(prefix, "/"), func(part string) bool { return builtInAt(part) >= 0 || wellKnown(part) })
}

// addTooDeep records a key that may be below a prefix with too many parts.
func (f *Finder) addTooDeep(key []byte) {
	const enough = 100 // bytes to recognize the key
	if name := string(key[:min(len(key), enough)]); f.deep == "" || name < f.deep {
		f.deep = name
	}
}

// Incomplete says why Prefixes may have missed a prefix. It returns "" if it missed
// none.
func (f *Finder) Incomplete() string {
	switch {
	case f.deep != "":
		return fmt.Sprintf("keys with more than %d parts may belong to Kubernetes, such as %s", maxParts, f.deep)
	case f.certain.forgot, f.likely.forgot, len(f.certain.all) > maxCandidates, len(f.likely.all) > maxCandidates:
		return fmt.Sprintf("Kubernetes may have more than %d prefixes", maxCandidates)
	}
	return ""
}

// Merge adds everything that was added to other.
func (f *Finder) Merge(other *Finder) {
	if other.deep != "" {
		f.addTooDeep([]byte(other.deep))
	}
	f.certain.forgot = f.certain.forgot || other.certain.forgot
	f.likely.forgot = f.likely.forgot || other.likely.forgot
	for prefix, proof := range other.certain.all {
		known := f.certain.at(prefix)
		known.protobuf, known.fits = known.protobuf || proof.protobuf, known.fits || proof.fits
	}
	for prefix, kinds := range other.likely.all {
		mine := f.likely.at(prefix)
		if *mine == nil {
			*mine = make(map[string]bool)
		}
		maps.Copy(*mine, *kinds)
	}
	for prefix, secret := range other.core.all {
		mine := f.core.at(prefix)
		*mine = *mine || *secret
	}
}

// Prefixes returns the detected prefixes, sorted. A prefix needs one value that
// only an API server writes, one Secret in JSON or YAML, or JSON objects of two
// well-known kinds.
func (f *Finder) Prefixes() []string {
	f.certain.shrink(maxCandidates)
	f.likely.shrink(maxCandidates)
	found := slices.Collect(maps.Keys(f.certain.all))
	for prefix, kinds := range f.likely.all {
		if secret := f.core.all[prefix]; len(*kinds) >= 2 || (secret != nil && *secret) {
			found = append(found, prefix)
		}
	}
	return f.withoutGroups(f.withoutGuesses(found))
}

// withoutGuesses removes prefixes without a key that fits an object, if there is
// a prefix with such a key below: in "/pods/registry", "/pods" is not a control
// plane.
func (f *Finder) withoutGuesses(prefixes []string) []string {
	return slices.DeleteFunc(prefixes, func(p string) bool {
		if proof := f.certain.all[p]; proof == nil || proof.fits {
			return false
		}
		for other, proof := range f.certain.all {
			if proof.fits && hasDir([]byte(other), p) {
				return true
			}
		}
		return false
	})
}

// withoutGroups sorts the prefixes and removes those that are only an API group
// below another prefix: "/registry/vault.io" has "secrets" if a custom resource
// has that name. A prefix with an object in protobuf or of the core group is a
// control plane.
func (f *Finder) withoutGroups(prefixes []string) []string {
	slices.Sort(prefixes)
	var kept []string
	for _, p := range slices.Compact(prefixes) {
		proof := f.certain.all[p]
		group := func(o string) bool { return hasDir([]byte(p), o) && isGroup(p[len(o)+1:]) }
		if (proof != nil && proof.protobuf) || f.core.all[p] != nil || !slices.ContainsFunc(kept, group) {
			kept = append(kept, p)
		}
	}
	return kept
}

// candidates maps prefixes to the evidence for them. The zero value is empty.
type candidates[T any] struct {
	all    map[string]*T
	forgot bool // true if there were too many
}

// at returns the evidence for a prefix.
func (c *candidates[T]) at(prefix string) *T {
	if c.all == nil {
		c.all = make(map[string]*T)
	}
	known := c.all[prefix]
	if known == nil {
		if len(c.all) >= 2*maxCandidates {
			c.shrink(maxCandidates)
		}
		known = new(T)
		c.all[prefix] = known
	}
	return known
}

// shrink keeps only the first n prefixes, in order of length and name. A removed
// prefix can never become one of the first n again, so the evidence for the
// remaining ones is complete.
func (c *candidates[T]) shrink(n int) {
	if len(c.all) <= n {
		return
	}
	c.forgot = true
	order := slices.SortedFunc(maps.Keys(c.all), func(a, b string) int {
		return cmp.Or(strings.Count(a, "/")-strings.Count(b, "/"), strings.Compare(a, b))
	})
	for _, prefix := range order[n:] {
		delete(c.all, prefix)
	}
}

// splitAtKind splits key before the resource of its object: the first resource
// that is followed by the right number of parts. If there is none, it is the
// first part that is a well-known resource. A prefix begins with a slash and has
// at most maxParts parts.
func splitAtKind(key []byte) (prefix, kind string, fits, ok bool) {
	if len(key) == 0 || key[0] != '/' {
		return "", "", false, false
	}
	slash := 0
	for range maxParts + 1 {
		part, deeper := firstPart(key[slash+1:])
		if !deeper {
			break // a name must follow the kind
		}
		switch known, fits := objectBelow(key[slash+1:]); {
		case fits:
			return string(key[:slash]), part, true, true
		case known && !ok && wellKnown(part):
			prefix, kind, ok = string(key[:slash]), part, true
		}
		slash += 1 + len(part)
	}
	return prefix, kind, false, ok
}

// objectBelow reports whether rest begins with a known resource, and whether the
// right number of parts for its objects follows.
func objectBelow(rest []byte) (known, fits bool) {
	first, _ := firstPart(rest)
	below := rest[min(len(first)+1, len(rest)):]
	if i := builtInAt(first); i >= 0 {
		return true, parts(below) == objectParts(i)
	}
	second, deeper := firstPart(below)
	if i := builtInAt(first + "/" + second); deeper && i >= 0 {
		return true, parts(below[len(second)+1:]) == objectParts(i)
	}
	n := parts(below)
	return wellKnown(first), wellKnown(first) && n >= 1 && n <= 2 // resources of OpenShift, and internal objects of API servers
}

// IsBuiltInObject reports whether key is the key of an object below prefix that
// belongs to a built-in resource.
func IsBuiltInObject(prefix string, key []byte) bool {
	if !hasDir(key, prefix) {
		return false
	}
	_, fits := objectBelow(key[len(prefix)+1:])
	return fits
}

// objectParts returns the number of parts after the path of a built-in resource.
func objectParts(i int) int {
	if builtIns[i].Namespaced {
		return 2
	}
	return 1
}

// parts returns the number of parts in a key, or 0 if one of them is empty.
func parts(key []byte) int {
	if len(key) == 0 || key[0] == '/' || key[len(key)-1] == '/' || bytes.Contains(key, []byte("//")) {
		return 0
	}
	return 1 + bytes.Count(key, []byte("/"))
}

func hasDir(key []byte, dir string) bool {
	return len(key) > len(dir) && string(key[:len(dir)]) == dir && key[len(dir)] == '/'
}

// firstPart returns the part of key before its first slash. deeper is false if
// key has no slash.
func firstPart(key []byte) (part string, deeper bool) {
	for i, b := range key {
		if b == '/' {
			return string(key[:i]), true
		}
	}
	return string(key), false
}
